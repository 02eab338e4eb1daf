"""Records, dead letters and schemas in a real browser, with markup in all that a producer chooses."""

from __future__ import annotations

import json
import time

import pytest

from barnabas.client.blocking import Producer
from barnabas.console.records import browse, tail
from tests.support.console.browser import MARKUP
from tests.support.console.records import BIG, ORDER, avro_order, dead_letter, new_topic, patient, register, write

STARTED = int(time.time())
pytestmark = pytest.mark.usefixtures(patient.__name__)


def follow(tab, selector):
    with tab.page.expect_navigation():
        tab.page.click(selector)


def offsets(tab):
    return [int(text) for text in tab.page.locator("#rows .offset").all_inner_texts()]


def order(number):
    value = {"id": 9007199254740000 + number, "customer": {"city": ("Oslo", "Lyon", "Kyoto")[number % 3]}, "paid": True}
    return {"key": f"order-{number}", "value": json.dumps(value), "timestamp": (STARTED - 200 + number) * 1000}


@pytest.mark.costly
@pytest.mark.turns("site")
def test_browse_download_and_send_again(site, tab):
    page, topic = tab.page, new_topic(site.bootstrap, name="orders")
    head = register(site.registry, f"{topic}-value", ORDER)
    marked = {"key": MARKUP, "value": head + avro_order(MARKUP), "headers": [(MARKUP, MARKUP.encode())]}
    odd = [{"key": "order-7", "value": None}, b"\x89PNG\r\n\x1a\n" + bytes(range(60)), b"\0\0\1\0\0?", MARKUP, marked]
    write(site.bootstrap, topic, [*map(order, range(55)), *odd], compression="zstd")
    with Producer(site.bootstrap, transactional_id=topic) as producer:
        producer.begin_transaction()
        producer.send(topic, b"aborted")
        producer.abort_transaction()

    tab.go(f"/topics/{topic}/records")
    assert offsets(tab) == list(range(59, 9, -1))
    page.click("#rows summary")
    assert f'"id": {BIG},' in page.inner_text("#rows pre")
    assert page.inner_text("#rows .key") == page.inner_text("#rows dt") == page.inner_text("#rows dd") == MARKUP
    tab.check("records")
    follow(tab, "a[rel=next]")
    assert offsets(tab) == list(range(9, -1, -1))
    page.select_option("[name=as]", "csv")
    with page.expect_download() as download:
        page.click("#download")
    assert len(download.value.path().read_text().splitlines()) == 11

    page.select_option("#field-from", "time")
    page.fill("#field-at", str((STARTED - 10) * 1000))
    follow(tab, "#show")
    assert offsets(tab)[-1] == 59
    follow(tab, "#rows .offset a >> nth=-1")
    tab.check("record")
    follow(tab, "text=Edit and send again")
    page.fill("#field-value", page.input_value("#field-value").replace(str(BIG), str(BIG - 1)))
    tab.check("record-produce")
    tab.submit()
    assert str(BIG - 1) in page.inner_text("#rows tr")
    assert page.inner_text("#rows .key") == MARKUP


@pytest.mark.costly
@pytest.mark.turns("site")
def test_a_search_shows_its_progress_and_can_be_stopped(site, tab, monkeypatch):
    monkeypatch.setattr(browse, "STEP_SECONDS", 0)
    monkeypatch.setattr("barnabas.operations.records.pages._LATE_PORTION", 4)
    page, topic = tab.page, new_topic(site.bootstrap, 3, name="orders")
    write(site.bootstrap, topic, [{**order(number), "partition": number % 3} for number in range(30)])
    held = []
    page.route("**/*began=*", lambda route: held.append(route), times=1)
    tab.go(f"/topics/{topic}/records?where=customer->city+!%3D+'Lyon'")
    page.wait_for_selector("button:text('Stop')")
    assert "Still searching" in tab.text
    tab.check("records-search")
    page.click("button:text('Stop')")
    page.click("button:text('Continue')")
    page.wait_for_selector("text=Found 20 records. Searched 30 of 30")
    assert page.locator("#rows .key").all_inner_texts() == [f"order-{n}" for n in range(29, -1, -1) if n % 3 != 1]
    held[0].abort()
    with page.expect_download() as download:
        page.click("#download")
    assert len(download.value.path().read_text().splitlines()) == 20


@pytest.mark.costly
@pytest.mark.turns("site")
def test_a_search_is_typed_narrowed_by_a_click_and_keeps_its_columns(site, tab):
    page, topic = tab.page, new_topic(site.bootstrap, name="orders")
    night = 1_761_433_200_000  # 01:00 in Berlin on 2025-10-26, when 02:00 comes twice
    write(site.bootstrap, topic, [{**order(n), "timestamp": night + n * 3_600_000} for n in range(9)])
    tab.go(f"/topics/{topic}/records")
    page.fill("#field-where", "ROWTIME >= '2025-10-26 03:00' OR cuopon = 1")
    page.fill("#field-until", "2025-10-26 07:00")
    follow(tab, "#show")
    assert offsets(tab) == [7, 6, 5, 4, 3]
    page.click("#chooser summary")
    page.uncheck("#offered [value=paid]")
    tab.check("records-columns")
    follow(tab, "#chooser button")
    follow(tab, "#rows a:text('Kyoto')")
    assert offsets(tab) == [5]
    assert page.locator("th.cell").all_inner_texts() == ["id", "customer->city"]


@pytest.mark.costly
@pytest.mark.turns("site")
def test_a_tail_can_be_paused_and_keeps_a_bounded_number_of_rows(site, tab, monkeypatch):
    monkeypatch.setattr(tail, "PAUSE_SECONDS", 0.05)
    monkeypatch.setattr(tail, "RECORDS_AT_ONCE", 250)
    page, topic = tab.page, new_topic(site.bootstrap, name="orders")
    tab.go(f"/topics/{topic}/records/tail")
    page.wait_for_selector("#state:text('live')")
    write(site.bootstrap, topic, [order(1), {"key": MARKUP, "value": MARKUP}])
    page.wait_for_selector("#counts:text('2 received')")
    assert page.inner_text("#rows .key") == page.inner_text("#rows .line") == MARKUP
    assert page.locator("th.cell").all_inner_texts() == ["id", "customer->city", "paid"]
    tab.check("records-tail")
    page.click("#pause")
    write(site.bootstrap, topic, ["v"] * 300)
    assert offsets(tab) == [1, 0]
    page.click("#pause")
    page.wait_for_selector("#counts:text('252 received, 50 skipped')")
    assert offsets(tab) == list(range(301, 101, -1))


@pytest.mark.costly
@pytest.mark.turns("site")
def test_dead_letters_are_replayed(site, tab):
    source, topic = new_topic(site.bootstrap, name="orders"), new_topic(site.bootstrap, name="failed")
    letters = [
        *[dead_letter(source, "shop.OutOfStock", "v", "no tea is left")] * 3,
        dead_letter(source, MARKUP, MARKUP, MARKUP),
    ]
    write(site.bootstrap, topic, letters)
    tab.go(f"/topics/{topic}/records")
    follow(tab, "text=Dead letters by cause")
    tab.check("dead-letters")
    follow(tab, "tbody a:text('Replay') >> nth=1")
    tab.submit()
    tab.page.wait_for_selector(f"text=Sent 1 record to {source}")
    tab.go(f"/topics/{source}/records")
    assert tab.page.locator("#rows .line").all_inner_texts() == [MARKUP]


@pytest.mark.costly
@pytest.mark.turns("site")
def test_the_life_of_a_subject(site, tab):
    page, subject = tab.page, f"orders/{MARKUP}-value"
    tab.go("/do/schema-register")
    page.fill("#field-subject", subject)
    page.fill("#field-schema", json.dumps({**ORDER, "doc": MARKUP}))
    tab.submit()
    assert page.inner_text("h1") == subject

    follow(tab, "text=Check compatibility")
    wider = {**ORDER, "doc": "An order", "fields": [*ORDER["fields"], {"name": "city", "type": "string"}]}
    page.fill("#field-schema", json.dumps(wider, indent=2))
    follow(tab, "#check")
    assert "city" in page.inner_text("[role=alert]")
    tab.check("schema-check")
    wider["fields"][-1]["default"] = MARKUP
    page.fill("#field-schema", json.dumps(wider))
    follow(tab, "#check")
    follow(tab, "text=Register it")
    tab.submit()
    tab.check("schema")

    follow(tab, "text=Compare versions")
    assert json.dumps(MARKUP) in "".join(page.locator("td.code.ins").all_inner_texts())
    tab.check("schema-compare")
    follow(tab, "nav >> text=Schemas")
    tab.check("schemas")
    follow(tab, "tbody a:has-text('orders/')")
    follow(tab, "a:text-is('Change')")
    page.select_option("#field-level", "FULL")
    tab.submit()
    assert "is now FULL" in tab.text
    follow(tab, "text=Delete the subject")
    tab.submit(confirm=subject)
    assert page.locator("tbody a:has-text('orders/')").count() == 0
