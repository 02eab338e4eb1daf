"""Both forms of this release and the previous release give the same responses to drawn requests, and store the same.

Any change of the data path can break this, so the sample is not marked as costly.
`EQUAL_SEEDS=100-199` chooses other seeds.
"""

import os
import random
from fnmatch import fnmatch

import pytest

from barnabas.server.authorization.setup import STANDARD
from tests.support.equality.contenders import SUFFIXES, contenders
from tests.support.equality.steps import Steps
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, previous_sources
from tests.support.seed import seed as seed_of_run

pytestmark = pytest.mark.cluster

STEPS = 2000
DIFFERENCES = {}
"""The intended differences from the previous release. The two forms may never differ.

A key is a pattern for the path that a failure names, such as `FetchRequest.responses.*.error_code`. Its value takes the
previous release's value and this one's, and says whether that is the intended difference.
"""
AUTHORIZER = {"authorizer.class.name": STANDARD, "allow.everyone.if.no.acl.found": "true"}


def is_intended(path, previous, this):
    return any(fnmatch(path, pattern) and holds(previous, this) for pattern, holds in DIFFERENCES.items())


def seeds():
    if chosen := os.environ.get("EQUAL_SEEDS"):
        first, _, last = chosen.partition("-")
        return range(int(first), int(last or first) + 1)
    first = 100 * seed_of_run()
    return [first, first + 1, *(pytest.param(first + more, marks=pytest.mark.proof) for more in range(2, 16))]


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    try:
        return previous_sources(PREVIOUS_COMMIT, tmp_path_factory.mktemp("previous"))
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")


@pytest.mark.parametrize("seed", seeds())
def test_responses_and_files_are_equal(seed, sources, tmp_path):
    """Two seeds in a row have both validations, and one of them has an authorizer."""
    has_authorizer = bool((seed + seed // 2 + seed // 100) % 2)
    settings = {"barnabas.record.validation": ("full", "batch")[seed % 2]} | (AUTHORIZER if has_authorizer else {})
    print(f"EQUAL_SEEDS={seed} repeats this run, with {settings}")
    with contenders(tmp_path, sources, settings, is_intended) as nodes:
        Steps(nodes, random.Random(seed), has_authorizer).take(STEPS)
        files = nodes.stop_and_compare_files()
    assert {os.path.splitext(name)[1] for name, data in files.items() if data} == set(SUFFIXES)
