"""pip installs Barnabas from each kind of source, and it runs outside the checkout. Needs the package index."""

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
import sys

import barnabas.cli.main
from barnabas.client.blocking import Consumer, Producer
from barnabas.runtime.settings.settings import Settings
from barnabas.testing import cluster

with cluster(brokers=1, controllers=1) as running:
    with Producer(running.bootstrap) as producer:
        producer.send("orders", b"a book")
    with Consumer(running.bootstrap, group="readers", topics="orders", auto_offset_reset="earliest") as consumer:
        print([next(iter(consumer)).value])
ours = [module.__file__ for name, module in sys.modules.items() if name.startswith("barnabas")]
print([path for path in ours if not path.startswith(sys.prefix)])
print(Settings.of({"node.id": 1}).str("barnabas.record.validation"))
barnabas.cli.main.main()
"""


def run(*command, cwd, **variables):
    environment = os.environ | {"BARNABAS_PURE_PYTHON": ""} | variables
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    """The checkout as it is now, committed."""
    folder = tmp_path_factory.mktemp("repository") / "barnabas"
    unwanted = shutil.ignore_patterns(".*", "*.so", "*.egg-info", "__pycache__", "build", "dist", "docs", "tests")
    shutil.copytree(ROOT, folder, symlinks=True, ignore=unwanted)
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    for command in (["init"], ["add", "."], ["commit", "-m", "All"]):
        run(*git, *command, cwd=folder)
    return folder


def source(kind, repository, folder):
    """What pip is given."""
    if kind == "git":
        return f"git+{repository.as_uri()}"
    if kind == "zip":
        run("git", "archive", "--prefix=barnabas-main/", "-o", folder / "barnabas-main.zip", "HEAD", cwd=repository)
    else:
        run(sys.executable, "-m", "build", f"--{kind}", "--outdir", folder, repository, cwd=folder)
    [archive] = folder.glob("barnabas-*")
    return archive


def files_of(package):
    found = (Path(folder, name) for folder, _, names in os.walk(package, followlinks=True) for name in names)
    return {path.relative_to(package) for path in found if path.suffix not in (".c", ".h", ".pyc", ".so")}


def check(kind, repository, folder, compiler):
    """Install into an environment that knows nothing of the checkout. Returns the validation and the version."""
    run(sys.executable, "-m", "venv", "--without-pip", "venv", cwd=folder)
    python = folder / "venv" / "bin" / "python"
    options = ["--no-compile", "--constraint", ROOT / "constraints.txt"]
    run(*PIP, "--python", python, "install", *options, source(kind, repository, folder), cwd=folder, CC=compiler)
    [installed] = folder.glob("venv/lib/*/site-packages/barnabas")
    assert files_of(installed) == files_of(repository / "src" / "barnabas")
    values, strays, validation, version = run(python, "-c", PROGRAM, "--version", cwd=folder).splitlines()
    assert (values, strays) == ("[b'a book']", "[]")
    return validation, version


@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", ["wheel", "sdist", "git"])
def test_it_runs_a_cluster_with_the_compiled_module(kind, repository, tmp_path):
    validation, version = check(kind, repository, tmp_path, "cc")
    assert validation == "full"
    assert "(with the compiled module)" in version


def test_it_runs_a_cluster_without_links_or_a_compiler(repository, tmp_path):
    validation, version = check("zip", repository, tmp_path, "/no/compiler")
    assert validation == "batch"
    assert "(without the compiled module: it was installed without a C compiler" in version


@pytest.mark.proof
def test_a_releases_wheel_is_not_built_without_the_compiled_module(repository, tmp_path):
    archive = source("zip", repository, tmp_path)
    with pytest.raises(AssertionError, match="/no/compiler"):
        run(*PIP, "wheel", "--no-deps", archive, cwd=tmp_path, CC="/no/compiler", CIBUILDWHEEL="1")


def packages_of(lines, python):
    for needed in map(Requirement, lines):
        if needed.marker and not needed.marker.evaluate({"python_version": python}):
            continue
        if needed.name != "barnabas":
            yield f"{needed.name}{needed.specifier}"
            continue
        for extra in needed.extras:
            yield from packages_of(PROJECT["optional-dependencies"][extra], python)


@pytest.mark.turns("python")
@pytest.mark.parametrize("python", ["3.14", "3.15"])
def test_every_package_that_the_extra_all_names_has_a_wheel(python, tmp_path):
    packages = set(packages_of([*PROJECT["dependencies"], "barnabas[all]"], python))
    run(*PIP, "download", "--no-deps", "--only-binary=:all:", f"--python-version={python}", *packages, cwd=tmp_path)
    assert len(list(tmp_path.glob("*.whl"))) == len({Requirement(each).name.lower() for each in packages})
