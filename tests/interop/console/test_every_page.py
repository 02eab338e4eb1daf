"""Crawls the whole console with markup in every name and value: as a super user, and as one with few permissions."""

from __future__ import annotations

import json
from urllib.parse import urlencode

import pytest

from barnabas import testing
from barnabas.client import Acl, AclOperation, AclResource
from barnabas.client.admin import QuotaEntity
from barnabas.client.blocking import Admin, Producer
from barnabas.client.schemas import Schema, SchemaRegistry
from tests.support.console.browser import MARKUP
from tests.support.console.chromium import PHONE, Tab
from tests.support.console.crawl import crawl, kinds
from tests.support.console.running import running_console
from tests.support.streams.reports import busy_instance, publish, shop

FEW = f"few {MARKUP}"
NO_LINK_LEADS_THERE = (
    "/do/",
    "/topics/{topic:name}/tiers",
    "/topics/{topic:name}/dead-letters",
    "/schema-ids/",
    "/sql/queries",
    "/connector-classes",
    "/connectors/",
    "/mirrors/",
)
"""These pages have links only in states that other tests bring about."""


@pytest.fixture(scope="module")
def marked(chromium):
    with testing.kafka(secure=True, topics=["open", "classified"]) as kafka:
        security = kafka.access.barnabas
        with Admin(kafka.bootstrap, **security) as admin:
            admin.set_password(FEW, "few")
            readable = ((AclResource.TOPIC, "open"), (AclResource.GROUP, MARKUP))
            admin.create_acls([Acl(*resource, f"User:{FEW}", AclOperation.READ) for resource in readable])
            admin.alter_quotas({QuotaEntity(FEW, MARKUP): {"producer_byte_rate": 1e6}})
            admin.alter_group_offsets(MARKUP, {("open", 0): 0, ("classified", 0): 0})
            admin.alter_group_offsets("classified-readers", {("open", 0): 0})
        with Producer(kafka.bootstrap, transactional_id=MARKUP, **security) as producer:
            producer.begin_transaction()
            for topic in ("open", "classified"):
                producer.send(topic, MARKUP.encode(), key=MARKUP.encode(), headers=[(MARKUP, MARKUP.encode())])
            producer.commit_transaction()
        for doc in (MARKUP, MARKUP * 2):
            schema = Schema(json.dumps({"type": "record", "name": "R", "doc": doc, "fields": []}))
            for subject in (MARKUP, "open-value"):
                SchemaRegistry(kafka.schema_registry).blocking.register(subject, schema)
        publish(kafka, shop("shop"), busy_instance(shop("shop"), name=MARKUP, state="failed", error=MARKUP))
        with running_console(kafka.bootstrap, security=security, registry=kafka.schema_registry, login=True) as url:
            yield url, kafka.access.password


@pytest.mark.proof
def test_a_super_user_reaches_every_page_and_each_is_accessible(chromium, marked):
    with Tab(chromium, marked[0]) as tab:
        tab.go("/")
        tab.check("login")
        tab.log_in("admin", marked[1])
        tab.page.wait_for_selector("text=onerror >> visible=true")
        statuses = {}
        for kind, statuses[kind] in crawl(tab, "onerror", ["/", "/topics/open"]):
            assert tab.page.locator("main img, main script").count() == 0, kind
            tab.page.emulate_media(color_scheme="dark" if len(statuses) % 2 else "light")
            tab.check()
    assert {kind: status for kind, status in statuses.items() if status != 200 and "/do/" not in kind} == {}
    assert max(statuses.values()) < 500
    assert [kind for kind in kinds() if kind not in statuses and not kind.startswith(NO_LINK_LEADS_THERE)] == []


@pytest.mark.costly
def test_a_user_with_few_permissions_sees_nothing_else_and_each_page_fits_a_phone(chromium, marked):
    with Tab(chromium, marked[0], viewport=PHONE) as tab:
        tab.log_in(FEW, "few")
        question = urlencode({"user": MARKUP, "operation": "read", "type": "group", "name": MARKUP})
        statuses, too_wide = {}, []
        for kind, statuses[kind] in crawl(tab, "onerror", ["/", "/topics/open", f"/access/check?{question}"]):
            assert tab.page.locator("main img, main script").count() == 0, kind
            assert "classified" not in tab.page.content(), kind
            if tab.page.evaluate("document.documentElement.scrollWidth") > PHONE["width"]:
                too_wide.append(kind)
    assert too_wide == []
    assert max(statuses.values()) < 500
    assert statuses["/topics/{topic:name}/records"] == statuses["/groups/{group:name}"] == 200


@pytest.mark.costly
@pytest.mark.turns("site")
def test_passwords_and_quotas_are_set_and_removed(site, tab):
    page = tab.page
    tab.go("/access")
    page.click("text=Add a user")
    for field, text in (("user", MARKUP), ("password", "secret"), ("again", "secret")):
        page.fill(f"#field-{field}", text)
    tab.submit()
    assert page.inner_text("h1") == MARKUP
    tab.check("access-user")
    page.click("text=Set quotas")
    page.fill("#field-producer_byte_rate", "10MB")
    tab.submit()
    page.click("tr:has-text('onerror') >> text=Remove")
    tab.submit()
    assert "Removed producer_byte_rate" in tab.text
    tab.go(f"/do/user-remove?{urlencode({'user': MARKUP})}")
    tab.submit(MARKUP)
    assert "has no password any more" in tab.text
