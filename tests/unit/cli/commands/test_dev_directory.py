"""`barnabas dev` acts on the directory that is named, before the verb or after it."""

import pytest


@pytest.mark.parametrize("line", ["dev --dir DIR status", "dev status --dir DIR", "dev --dir other status --dir DIR"])
def test_the_directory_may_come_before_the_verb(run, tmp_path, line):
    result = run(*line.replace("DIR", str(tmp_path)).split())
    assert (result.code, str(tmp_path) in result.err) == (1, True)
