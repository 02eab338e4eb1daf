"""How `barnabas streams run` loads an application."""

import fcntl
import sys

import pytest

from barnabas.cli.connection.access import Asked
from barnabas.cli.streams.process import Launch, load, run_here
from barnabas.streams.runtime import hosting

SCRIPT = """
from barnabas.streams import App
app = App("shop")
app.stream("in").to("out")
app.run(loop={!r})
"""


@pytest.mark.parametrize("loop", ["trio", "asyncio"])
def test_a_script_that_runs_itself_runs_once_and_with_the_commands_options(tmp_path, monkeypatch, loop):
    runs = []
    (tmp_path / "unguarded.py").write_text(SCRIPT.format(loop))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(hosting, "run_as_program", lambda it, loop: runs.append((it._program.settings.state_dir, loop)))
    run_here(Launch("unguarded:app", Asked(), tmp_path, None, "trio"))
    del sys.modules["unguarded"]
    assert runs == [(str(tmp_path), loop)]


@pytest.mark.parametrize(
    ("named", "used", "protocol"),
    [(None, "127.0.0.1:1", "SSL"), ("localhost:1", "127.0.0.1:1", "SSL"), ("127.0.0.1:9092", "127.0.0.1:9092", None)],
)
def test_the_development_cluster_unless_the_code_names_another(tmp_path, monkeypatch, named, used, protocol):
    (tmp_path / "nearby.py").write_text(f"from barnabas.streams import App\napp = App('shop', {named!r})")
    (tmp_path / "cluster.json").write_text('{"bootstrap": "127.0.0.1:1", "secure": true}')
    (tmp_path / "secure").mkdir()
    (tmp_path / "secure" / "client.properties").write_text("security.protocol=SSL")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    with (tmp_path / ".dev.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        app, _ = load(Launch("nearby:app", Asked(), tmp_path, None, "trio"))
    del sys.modules["nearby"]
    assert (app.bootstrap, app.security.get("security_protocol")) == (used, protocol)
