"""pip installs Barnabas from its source distribution, with and without a C compiler. Needs the package index."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
PIP = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", "--no-input"]
PROGRAM = """
import barnabas.cli.main
from barnabas.protocol.records.batch import RecordBatch
from barnabas.protocol.records.builder import build_from_columns
from barnabas.server.settings.settings import Settings

print(barnabas.__file__)
print(list(RecordBatch(build_from_columns([5], [b"k"], [b"v"], [()])).columns()))
print(Settings.of({"node.id": 1}).str("barnabas.record.validation"))
barnabas.cli.main.main()
"""


def run(*command, cwd, **variables):
    environment = os.environ | {"BARNABAS_PURE_PYTHON": ""} | variables
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def sdist(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sdist")
    unwanted = shutil.ignore_patterns(".*", "*.so", "*.egg-info", "__pycache__", "build", "dist", "docs", "tests")
    shutil.copytree(ROOT, folder / "source", symlinks=True, ignore=unwanted)
    run(*PIP, "install", "--target", "tools", "build", cwd=folder)
    run(sys.executable, "-m", "build", "--sdist", "--outdir", ".", "source", cwd=folder, PYTHONPATH="tools")
    [archive] = folder.glob("*.tar.gz")
    return archive


@pytest.mark.parametrize(
    ("compiler", "validation", "says"),
    [
        ("cc", "full", "(with the compiled module)"),
        ("/no/compiler", "batch", "(without the compiled module: it was installed without a C compiler"),
    ],
    ids=["with a compiler", "without a compiler"],
)
def test_it_installs_and_says_what_runs(sdist, tmp_path, compiler, validation, says):
    options = ["--no-deps", "--no-cache-dir", "--no-compile", "--target", "site"]
    run(*PIP, "install", *options, sdist, cwd=tmp_path, CC=compiler)
    said = run(sys.executable, "-c", PROGRAM, "--version", cwd=tmp_path, PYTHONPATH=str(tmp_path / "site"))
    path, columns, default, version = said.splitlines()
    assert Path(path).is_relative_to(tmp_path)
    assert (columns, default) == ("[([0], [5], [b'k'], [b'v'], [[]])]", validation)
    assert says in version
    records = tmp_path / "site" / "barnabas" / "protocol" / "records"
    assert (records / "_compiled.pyi").exists()
    files = [*ROOT.glob("console/templates/**/*.*"), *ROOT.glob("console/static/**/*.*")]
    assert files
    assert [path for path in files if not (tmp_path / "site" / "barnabas" / path.relative_to(ROOT)).exists()] == []
    assert (records / "_compiled.abi3.so").exists() == (validation == "full")


def packages_of(lines, python):
    for needed in map(Requirement, lines):
        if needed.marker and not needed.marker.evaluate({"python_version": python}):
            continue
        if needed.name != "barnabas":
            yield f"{needed.name}{needed.specifier}"
            continue
        for extra in needed.extras:
            yield from packages_of(PROJECT["optional-dependencies"][extra], python)


@pytest.mark.parametrize("python", ["3.14", "3.15"])
def test_every_package_that_the_extra_all_names_has_a_wheel(python, tmp_path):
    packages = set(packages_of([*PROJECT["dependencies"], "barnabas[all]"], python))
    run(*PIP, "download", "--no-deps", "--only-binary=:all:", f"--python-version={python}", *packages, cwd=tmp_path)
    assert len(list(tmp_path.glob("*.whl"))) == len({Requirement(each).name.lower() for each in packages})
