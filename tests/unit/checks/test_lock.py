"""The packages that pyproject.toml names are those that the tests run with."""

import tomllib
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[3]


def test_the_lock_is_complete():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    lists = [project["dependencies"], *project["optional-dependencies"].values()]
    named = {canonicalize_name(Requirement(line).name) for lines in lists for line in lines}
    pinned = {line.partition("==")[0] for line in (ROOT / "constraints.txt").read_text().splitlines()}
    assert named - pinned == {"barnabas"}, "run `make lock`"


def test_the_proof_of_the_lowest_versions_gets_those_that_users_may_have():
    """Applications pin protobuf, so users may have an older compiler. It refuses the newest edition."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    of_tests = {each.name: each.specifier for each in map(Requirement, extras.pop("dev"))}
    of_users = [Requirement(line) for lines in (project["dependencies"], *extras.values()) for line in lines]
    raised = {each.name for each in of_users if of_tests.get(each.name, each.specifier) != each.specifier}
    assert raised == {"grpcio-tools"}
