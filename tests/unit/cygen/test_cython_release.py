"""The build uses only the Cython whose macros `quick_access.h` was checked with."""

import re
import sys
from types import SimpleNamespace

import pytest
from cygen.cython_release import cython_compiler
from docgen import ROOT

[PINNED] = re.findall(r'"cython==([\d.]+)"', (ROOT / "pyproject.toml").read_text(encoding="utf-8"))


@pytest.fixture
def install(monkeypatch):
    def install(version):
        monkeypatch.setitem(sys.modules, "Cython", SimpleNamespace(__version__=version))
        monkeypatch.setitem(sys.modules, "Cython.Compiler.Main", SimpleNamespace(compile=print))

    return install


def test_the_pinned_release_is_used(install):
    install(PINNED)
    assert cython_compiler() is print


@pytest.mark.parametrize("version", ["3.2.9", f"{PINNED}a1", f"{PINNED}1"])
def test_any_other_ends_the_build(install, version):
    install(version)
    with pytest.raises(SystemExit, match=re.escape(f"not {version}") + f".*pip install cython=={PINNED}"):
        cython_compiler()


def test_a_missing_one_ends_the_build(monkeypatch):
    monkeypatch.setitem(sys.modules, "Cython", None)
    with pytest.raises(SystemExit, match=f"pip install cython=={PINNED}"):
        cython_compiler()
