"""The directory of `barnabas dev`: out of git's sight where it is ours alone."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.local.errors import EmbeddedError, LayoutError
from barnabas.local.layout import Layout, make_directory
from barnabas.local.secure.access import ClientAccess
from barnabas.local.secure.files import LocalSecurity
from barnabas.testing import embedded


def ignored(directory: Path) -> bool:
    make_directory(directory)
    file = directory / ".gitignore"
    return file.exists() and file.read_text().splitlines()[-1] == "*"


def test_a_new_one_ignores_itself(tmp_path: Path) -> None:
    assert ignored(tmp_path / "a" / "cluster")
    assert ignored(tmp_path / "a" / "cluster")


def test_one_of_the_default_name_is_ours(tmp_path: Path) -> None:
    (tmp_path / ".barnabas").mkdir()
    assert ignored(tmp_path / ".barnabas")


def test_a_project_is_left_alone(tmp_path: Path) -> None:
    assert not ignored(tmp_path)
    own = tmp_path / ".barnabas" / ".gitignore"
    own.parent.mkdir()
    own.write_text("data\n")
    assert not ignored(own.parent)


@pytest.mark.parametrize("name", ["Acme, Inc", "a\\b", "a\nb"])
def test_a_path_that_nodes_would_read_as_another_is_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(LayoutError, match="choose another --dir"):
        Layout(tmp_path / name / ".barnabas", 1, 1, 9092)


def test_an_embedded_broker_writes_nothing_beside_its_directory(tmp_path: Path) -> None:
    with pytest.raises(EmbeddedError, match="has a ','"), embedded(directory=tmp_path / "Acme, Inc"):
        pass
    assert not list(tmp_path.iterdir())


def test_connectors_do_not_get_half_of_a_working_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "Acme, Inc").mkdir()
    monkeypatch.chdir(tmp_path / "Acme, Inc")
    layout = Layout(tmp_path / "cluster", 1, 1, 9092, services=("connect",))
    make_directory(layout.directory)
    layout.write_service_properties(None)
    assert "barnabas.connect.allowed.paths=\n" in layout.service_nodes[0].config_file.read_text()


def test_a_file_of_permissions_gets_a_file_of_users(tmp_path: Path) -> None:
    overrides = ("registry:barnabas.http.permissions.file=rules",)
    layout = Layout(tmp_path, 1, 1, 9092, secure=True, services=("schema-registry",), overrides=overrides)
    layout.security_directory.mkdir()
    layout.write_service_properties(ClientAccess(layout.bootstrap, "admin", "right", tmp_path / "ca.pem"))
    assert "barnabas.http.users.file=" in layout.service_nodes[0].config_file.read_text()


def test_the_refusal_names_secure_if_only_that_differs(tmp_path: Path) -> None:
    Layout(tmp_path, 1, 1, 9092).remember(lambda: bytes(16))
    with pytest.raises(LayoutError, match="--base-port 9092, without --secure; use those options"):
        Layout(tmp_path, 1, 1, 9092, secure=True).remember(lambda: bytes(16))


def test_the_printed_option_can_be_pasted_into_a_shell(tmp_path: Path) -> None:
    lines = LocalSecurity(tmp_path / "my project").access("127.0.0.1:9092").lines
    assert f"commands need: --command-config '{tmp_path}/my project/client.properties'" in lines
