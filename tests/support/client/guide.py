"""The examples of the client's guide, and how they are run."""

from __future__ import annotations

import ast
import re
from pathlib import Path
from typing import Any

import trio

from barnabas.client import Admin, BrokerError, Consumer, NewTopic, Producer

GUIDE = Path(__file__).resolve().parents[3] / "docs" / "applications" / "client.md"
EXAMPLES = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
GIVEN = EXAMPLES[:2]
"""They write what the others read."""
PROGRAM = re.compile(r"^(trio|asyncio)\.run\(", re.MULTILINE)
ADDRESS = re.compile(r'^BOOTSTRAP = ".*"', re.MULTILINE)
MOST_SECONDS = 300


def run_example(example: str, bootstrap: str) -> None:
    """Run it as it stands there, but for the address: a whole program, or what stands in one."""
    clients = {"Admin": Admin, "Consumer": Consumer, "Producer": Producer, "NewTopic": NewTopic}
    names: dict[str, Any] = {**clients, "BOOTSTRAP": bootstrap, "BrokerError": BrokerError}
    if PROGRAM.search(example) or "async" not in example:
        exec(compile(ADDRESS.sub(f'BOOTSTRAP = "{bootstrap}"', example), str(GUIDE), "exec"), names)
    else:
        trio.run(_in_trio, example, names)


async def _in_trio(example: str, names: dict[str, Any]) -> None:
    code = compile(example, str(GUIDE), "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    with trio.fail_after(MOST_SECONDS):
        await eval(code, names)
