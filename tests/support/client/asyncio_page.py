"""The programs on the guide's page for asyncio."""

import re
from pathlib import Path

from tests.support.client.guide import ADDRESS

PAGE = Path(__file__).resolve().parents[3] / "docs" / "applications" / "asyncio.md"
FIRST, SERVICE, CALLBACKS, WITH_AIOKAFKA, MOVED = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)


def at(bootstrap, program):
    return ADDRESS.sub(f'BOOTSTRAP = "{bootstrap}"', program)


def run(bootstrap, *programs):
    for program in programs:
        exec(compile(at(bootstrap, program), str(PAGE), "exec"), {})
