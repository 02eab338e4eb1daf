"""The source uses the field's words. Each private word here had replaced one of them."""

import re
import subprocess

import pytest
from docgen import ROOT

INSTEAD = {
    r"\b_?MOST(_[A-Z]|\b)": "MAX_",
    r"PATIENCE": "TIMEOUT",
    r"^class _?(Place|\w*Answers?|Damage\w*|Aside|Cop(y|ies|ied)|Noted?|Look|Lookout)\b": "a name for what it is",
    r"^\w+(: TypeAlias)? = tuple\[bytes, int\]$": "TopicIdPartition from barnabas.protocol.types",
    r"^_?(Place|\w*Partition)(: TypeAlias)? = tuple\[str, int\]$": "TopicPartition from barnabas.protocol.types",
    r"^\w*Answers?(: TypeAlias)? = ": "Response",
    r"min\(.*(\* 2(\.0)? ?\*\*|2 \* [\w.]*pause,|(pause|backoff) \* 2,)": "pause_after or ExponentialBackoff",
    r"def _?(answer(ed)?|look)\(self": "respond, on_response, poll or check",
    r"See the module": "nothing, or what the module's docstring does not say",
}
_DEFINE_THEM = {"protocol/types.py", "src/barnabas/backoff.py"}


@pytest.mark.parametrize("pattern", INSTEAD)
def test_a_private_word_stays_out(pattern):
    folders = ("src", "broker", "client", "controller", "deploy", "protocol")
    command = ["git", "ls-files", *(f"{it}/*.py" for it in folders)]
    names = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    assert {*names} >= _DEFINE_THEM
    texts = {name: (ROOT / name).read_text(encoding="utf-8") for name in names if name not in _DEFINE_THEM}
    found = [name for name, text in texts.items() if re.search(pattern, text, re.MULTILINE)]
    assert found == [], f"write {INSTEAD[pattern]}"
