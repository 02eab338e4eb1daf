"""Operators find a logger by the name of its module."""

import re
from pathlib import Path

import barnabas


def test_every_logger_has_the_name_of_its_module():
    packages = [each for each in Path(barnabas.__file__).parent.iterdir() if each.is_dir()]
    texts = [path.read_text("utf-8") for package in packages for path in package.rglob("*.py")]
    names = {name for text in texts for name in re.findall(r"(?<!structlog.)get_logger\(([^):]+)\)", text)}
    assert names == {"__name__"}
