"""`kafka-metadata-quorum add-controller` reads the new controller's own file."""

import pytest

from barnabas.cli.kafka_tools.command import main


def test_a_line_that_cannot_be_read_is_named(tmp_path, capsys):
    (file := tmp_path / "controller.properties").write_text("node.id=1\nprocess.roles=controller\\u12\n")
    options = ["--bootstrap-server", "127.0.0.1:1", "--command-config", str(file)]
    with pytest.raises(SystemExit) as ended:
        main(["kafka-metadata-quorum", *options, "add-controller", "--dry-run"])
    assert (ended.value.code, f"{file}, line 2: " in " ".join(capsys.readouterr().err.split())) == (1, True)
