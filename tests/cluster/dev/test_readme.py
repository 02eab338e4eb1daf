"""The README's first program runs as it stands."""

import re
from pathlib import Path

README = Path(__file__).parents[3] / "README.md"


def test_the_first_program_reads_what_it_has_sent(barnabas, capsys):
    program = re.search(r"```python\n(.*?)```", README.read_text(encoding="utf-8"), re.DOTALL)[1]
    exec(program.replace("127.0.0.1:9092", barnabas.bootstrap), {})
    assert "b'hello'" in capsys.readouterr().out.splitlines()
