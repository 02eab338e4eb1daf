"""Tables in files: separators, headers, and what stands around them."""

from __future__ import annotations

import codecs
from pathlib import Path

import pytest

from barnabas.cli.failures import UsageError
from barnabas.cli.group.reset_offsets import read_file

PLAIN = "orders,0,20\npay-ments,1,5\n"
PLACES = {("orders", 0): 20, ("pay-ments", 1): 5}


@pytest.mark.parametrize(
    "text",
    [
        PLAIN,
        PLAIN.replace("\n", "\r\n"),
        PLAIN.replace("\n", "\r"),
        PLAIN.replace(",", ";"),
        PLAIN.replace(",", "\t"),
        PLAIN.replace(",", " , "),
        "sep=;\n" + PLAIN.replace(",", ";"),
        '"orders","0","20"\n"pay-ments","1","5"',
        "\n\n  orders,0,20  \n,,\n\npay-ments,1,5,,\n\n",
        "# of March\norders,0,20 # the old one\npay-ments,1,5\n",
        "topic,partition,offset\n" + PLAIN,
        "TOPIC; Partition ;New offset\n" + PLAIN.replace(",", ";"),
        "Offsets of March\n\ntopic,partition,offset\n" + PLAIN,
        "Offsets, of March\ntopic,partition,offset\n" + PLAIN,
        "offset,host,partition,topic\n20,a,0,orders\n5,,1,pay-ments\n",
        "topic,partition,offset,log-end-offset\norders,0,20,99\npay-ments,1,5,99\n",
        "billing,orders,0,20\nbilling,pay-ments,1,5\nothers,orders,0,1\n",
        "billing,orders,0,20\n\ufeffbilling,pay-ments,1,5\nbilling,orders,0,20\n",
        "group,topic,partition,offset\nbilling,orders,0,20\nbilling,pay-ments,1,5\nothers,orders,0,1\n",
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_one_table_however_it_is_written(tmp_path: Path, text: str, encoding: str) -> None:
    file = tmp_path / "offsets.csv"
    file.write_bytes(text.encode(encoding))
    assert read_file(file, "billing") == PLACES


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (b"", "has no lines of topic,partition,offset"),
        (b"topic,partition,offset\n", "has no lines of topic,partition,offset"),
        (b"others,orders,0,1\n", "has no offsets of group billing; it has others"),
        (b"orders,0,20\norders,1\n", ", line 2: 'orders,1' is not topic,partition,offset"),
        (b"orders,0,20\norders,O,5\n", ", line 2: partition 'O' is not a whole number"),
        (b"topic,partition,offset\n\norders,0,-1\n", ", line 3: offset '-1' is not a whole number"),
        (b"orders,0,1.000\n", ", line 1: offset '1.000' is not a whole number"),
        ("orders,0,20".encode("utf-16-le"), ", line 1: it has a zero byte"),
        (b"orders 0 20\n", ", line 1: 'orders 0 20' is not topic,partition,offset"),
        (b"topic,partition,old offset,new offset\n", "which column is the offset? There are 'old offset' and 'new"),
        (b"orders,0,20\n\xfcber,0,1\n", " is not UTF-8 text; save it as UTF-8"),
        (codecs.BOM_UTF16_LE + b"a", " is not UTF-8 text; save it as UTF-8"),
        (b"orders,0,20\norders,0,21\n", ", line 2: orders-0 has another offset in an earlier line"),
        (b"orders,0,20,99,a\ntopic,partition,offset\norders,1,5\n", ", line 1: 'orders,0,20,99,a' is not topic,"),
    ],
)
def test_what_cannot_be_read_is_named_with_its_place(tmp_path: Path, data: bytes, complaint: str) -> None:
    file = tmp_path / "offsets.csv"
    file.write_bytes(data)
    with pytest.raises(UsageError) as refused:
        read_file(file, "billing")
    assert str(refused.value).startswith(str(file))
    assert complaint in str(refused.value)
