"""A node with deliberate bugs, as a program: `python faulty_node.py FILE`.

Its controller accepts every setting, as those of an earlier release did with some. And it cannot list groups.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import NoReturn

from barnabas.broker.handlers.groups.list_groups import ListGroupsHandler
from barnabas.controller import configs
from barnabas.local.node import run_node


def _accept(*_: object) -> None:
    pass


def _fail(*_: object) -> NoReturn:
    raise RuntimeError("a deliberate bug")


def main(file: str) -> int:
    configs.validate_topic_configs = _accept  # type: ignore[assignment]
    ListGroupsHandler.handle = _fail  # type: ignore[method-assign]
    return run_node(None, Path(file), [])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
