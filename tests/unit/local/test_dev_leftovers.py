"""What `barnabas dev` deletes, and what it must not."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.local.errors import LayoutError
from barnabas.local.layout import Layout
from barnabas.local.run import prepare, run


def test_a_start_that_fails_deletes_nothing_that_was_there(tmp_path: Path) -> None:
    """Somebody has lost `dev.json`, and keeps certificates in the same directory."""
    layout = Layout(tmp_path, 1, 1, 21000)
    prepare(layout)
    kept = [tmp_path / "secure" / "authority.key", tmp_path / "broker-1" / "data" / "orders-0" / "records"]
    for file in kept:
        file.parent.mkdir(parents=True)
        file.write_text("kept")
    layout.identity_file.unlink()
    with pytest.raises(LayoutError):
        run(layout, restart=False)
    assert [file.read_text() for file in kept] == ["kept", "kept"]


def test_a_fresh_start_keeps_certificates(tmp_path: Path) -> None:
    layout = Layout(tmp_path, 1, 1, 21000)
    prepare(layout)
    (tmp_path / "secure").mkdir()
    layout.forget()
    assert [path.name for path in tmp_path.iterdir()] == ["secure"]
