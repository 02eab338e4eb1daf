"""pip installs Barnabas from each kind of source, and it runs outside the checkout. Needs the package index."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from barnabas.local.services import SERVICES
from barnabas.testing.ports import claimed
from tests.support.cli.dev_harness import Lines
from tests.support.connect import postgres_server
from tests.support.waiting import eventually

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


def wanted_in_wheel(repository):
    only_in_checkout = re.compile(r"deploy/(container/|kubernetes/|opa/|grafana/generate\.py|systemd/\w+\.properties)")
    return {path for path in files_of(repository / "src" / "barnabas") if not only_in_checkout.match(path.as_posix())}


def check(kind, repository, folder, compiler):
    """Install into an environment that knows nothing of the checkout. Returns the validation and the version."""
    run(sys.executable, "-m", "venv", "--without-pip", "venv", cwd=folder)
    python = folder / "venv" / "bin" / "python"
    options = ["--no-compile", "--constraint", ROOT / "constraints.txt"]
    run(*PIP, "--python", python, "install", *options, source(kind, repository, folder), cwd=folder, CC=compiler)
    [installed] = folder.glob("venv/lib/*/site-packages/barnabas")
    assert files_of(installed) == wanted_in_wheel(repository)
    values, strays, validation, version = run(python, "-c", PROGRAM, "--version", cwd=folder).splitlines()
    assert (values, strays) == ("[b'a book']", "[]")
    return validation, version


@pytest.mark.costly
@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", ["wheel", "sdist", "git"])
def test_it_runs_a_cluster_with_the_compiled_module(kind, repository, tmp_path):
    validation, version = check(kind, repository, tmp_path, "cc")
    assert validation == "full"
    assert "(with the compiled module; nodes run the compiled data path)" in version


@pytest.mark.costly
def test_it_runs_a_cluster_without_links_or_a_compiler(repository, tmp_path):
    validation, version = check("zip", repository, tmp_path, "/no/compiler")
    assert validation == "full"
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


@pytest.mark.costly
@pytest.mark.turns("python")
@pytest.mark.parametrize("python", ["3.14", "3.15"])
def test_every_package_that_the_extra_all_names_has_a_wheel(python, tmp_path):
    packages = set(packages_of([*PROJECT["dependencies"], "barnabas[all]"], python))
    run(*PIP, "download", "--no-deps", "--only-binary=:all:", f"--python-version={python}", *packages, cwd=tmp_path)
    assert len(list(tmp_path.glob("*.whl"))) == len({Requirement(each).name.lower() for each in packages})


@pytest.fixture(scope="module")
def clone(repository, tmp_path_factory):
    folder = tmp_path_factory.mktemp("clone")
    run("git", "clone", repository, ".", cwd=folder)
    return folder


@contextlib.contextmanager
def made(clone, target, installed, options=""):
    """Runs `make TARGET` in the environment that it installs, without the packages for developers."""
    variables = {"MAKEFLAGS": "", "PYTHON": sys.executable, "PIP_COMPILE": "0", "AWS_EC2_METADATA_DISABLED": "true"}
    assert installed in run("make", "--dry-run", "--always-make", target, cwd=clone, **variables).split()
    run("make", installed, cwd=clone, **variables)  # no limit of time suits an installation
    with claimed(1, 3, services=SERVICES) as port:
        command = ["make", target, f"OPTIONS=--base-port={port} --brokers=1 {options}"]
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "text": True}
        process = subprocess.Popen(command, cwd=clone, env=os.environ | variables, process_group=0, **pipes)
        output = Lines(process.stdout)
        try:
            yield output, f"127.0.0.1:{port}"
            assert process.poll() is None
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)
            process.wait()
            print(*output.all(), sep="\n")


def test_make_run_serves_the_readmes_program(clone):
    program = re.search(r"```python\n(.*?)```", (clone / "README.md").read_text(encoding="utf-8"), re.DOTALL)[1]
    with made(clone, "run", ".venv/installed") as (output, bootstrap):
        output.wait_for("ready: ")
        assert run(".venv/bin/python", "-c", program.replace("127.0.0.1:9092", bootstrap), cwd=clone) == "b'hello'\n"


def test_make_lake_mirrors_its_shop(clone):
    if lacking := postgres_server.missing():
        pytest.skip(lacking)
    with claimed(1, 0) as port, made(clone, "lake", ".venv/installed-all", f"--shop-port={port}") as (output, _):
        output.wait_for("public.orders: commit")


def test_make_demo_writes_a_ticket(clone):
    with made(clone, "demo", ".venv/installed-all", "--no-browser") as (output, _):
        output.wait_for("ready: ")
        eventually(lambda: list(clone.glob(".barnabas/demo/tickets/*.json")), "a worker has written a ticket")
