"""The settings of a scheduled backup, and the hosts that `secure init --backup` gives them to."""

import pytest

from barnabas.backup.saving.settings import parse_settings
from barnabas.deploy.secure.backup_settings import check_url, of_backup
from barnabas.deploy.secure.hosts import Host
from barnabas.operations.errors import InvalidInput

NODES = [Host(1, "a", 9092), Host(2, "a", 9192), Host(3, "b", 9092), Host(4, "c", 9092)]


@pytest.mark.parametrize(("url", "ids"), [("s3://b/shop", [1, 3]), ("/mnt/backup", [1]), ("file:///mnt/b", [1])])
def test_each_host_of_a_controller_backs_up_to_a_bucket_and_only_the_first_to_a_folder(url, ids):
    check_url(url)
    found = {node.node_id: of_backup(url, node, NODES[:3], "/var/lib/barnabas") for node in NODES}
    assert [number for number, values in found.items() if values] == ids
    settings = parse_settings(found[1])
    assert (settings.url, settings.keep_ms, settings.metadata_dir) == (url, 30 * 86_400_000, "/var/lib/barnabas")


@pytest.mark.parametrize("url", ["", "backup", "https://host/x", "s3://key:hush@bucket/x", "file://relative"])
def test_a_wrong_url_is_refused_and_not_quoted(url):
    with pytest.raises(InvalidInput, match=r"^--backup") as raised:
        check_url(url)
    assert "hush" not in str(raised.value)


@pytest.mark.parametrize(
    "wrong", ["backup.kep=1d", "backup.keep=30", "backup.interval=0s", "backup.exclude.topics=*", "backup.url=here"]
)
def test_a_wrong_setting_is_named(wrong):
    name, value = wrong.split("=")
    with pytest.raises(InvalidInput, match=name):
        parse_settings({"backup.url": "/mnt/backup", name: value})


def test_an_empty_setting_has_its_default():
    names = ("keep", "interval", "metadata.dir", "exclude.topics", "bucket.region")
    url = {"backup.url": "/mnt/backup"}
    assert parse_settings(url | {f"backup.{name}": "" for name in names}) == parse_settings(url)


def test_each_setting_takes_effect_beside_those_of_a_client():
    own = {"url": "s3://b", "keep": "forever", "interval": "2h", "exclude.topics": "a-.*, b,,b", "bucket.region": "x"}
    settings = parse_settings({"client.id": "c"} | {f"backup.{name}": value for name, value in own.items()})
    assert (settings.keep_ms, settings.interval_ms, settings.bucket_options) == (None, 7_200_000, {"region": "x"})
    assert [name for name in ("a-1", "b", "c", "") if settings.excluded.fullmatch(name)] == ["a-1", "b"]


@pytest.mark.parametrize("text", ["6m", "24m", "1y6m", "6M", "P6M", "6 months"])
def test_what_may_mean_months_is_never_read_as_minutes(text):
    with pytest.raises(InvalidInput, match=r"backup\.keep.*6mo"):
        parse_settings({"backup.url": "/mnt/backup", "backup.keep": text})


@pytest.mark.parametrize(
    ("text", "minutes"),
    [
        ("6min", 6),
        ("1h30m", 90),
        ("PT6M", 6),
        ("2w", 14 * 1440),
        ("6mo", 186 * 1440),
        ("1y1mo1d", 398 * 1440),
        ("0ms", 0),
    ],
)
def test_points_stay_at_least_as_long_as_the_calendar_says(text, minutes):
    assert parse_settings({"backup.url": "/mnt/backup", "backup.keep": text}).keep_ms == minutes * 60_000


def test_a_comma_inside_a_regular_expression_does_not_end_it():
    excluded = parse_settings({"backup.url": "/b", "backup.exclude.topics": "a{1,2},[b,c]"}).excluded
    assert [name for name in ("a", "aa", "aaa", "c") if excluded.fullmatch(name)] == ["a", "aa", "c"]


def test_a_shells_wildcard_is_not_taken_for_a_regular_expression():
    with pytest.raises(InvalidInput, match=r"write 'logs-\.\*'"):
        parse_settings({"backup.url": "/b", "backup.exclude.topics": "logs-*"})


@pytest.mark.parametrize(("given", "runs"), [({}, 168), ({"verify.within": "never"}, None), ({"interval": "30d"}, 1)])
def test_the_timer_verifies_everything_within_a_week(given, runs):
    values = {f"backup.{name}": value for name, value in {"url": "/b", **given}.items()}
    assert parse_settings(values).verify_within_runs == runs
