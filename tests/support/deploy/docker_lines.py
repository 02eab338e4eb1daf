"""The manual's commands for Docker."""

from __future__ import annotations

import re

from tests.support.deploy.container import ROOT


def docker_lines(command: str) -> list[str]:
    """Each line of a `sh` block that has `docker COMMAND`, in the order of its page."""
    pages = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    blocks = (block for page in pages for block in re.findall(r"```sh\n(.*?)```", page.read_text(), re.S))
    return [line for block in blocks for line in block.replace("\\\n", "").splitlines() if f"docker {command} " in line]
