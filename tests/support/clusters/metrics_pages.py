"""Reads the `kafka_*` series of a page for Prometheus."""

import urllib.request

from prometheus_client.parser import text_string_to_metric_families

from tests.support.waiting import SECONDS


def kafka_series(address):
    """The values by name and sorted labels, and the types by name. Nothing may be on the page twice."""
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=SECONDS) as response:
        page = response.read().decode()
    values, types = {}, {}
    for family in text_string_to_metric_families(page):
        if family.name.startswith("kafka_"):
            assert not types.keys() & {sample.name for sample in family.samples}, family.name
            for sample in family.samples:
                key = sample.name, tuple(sorted(sample.labels.items()))
                assert key not in values, key
                values[key], types[sample.name] = sample.value, family.type
    return values, types
