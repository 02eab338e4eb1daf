"""Text files as editors, spreadsheets and shells save them."""

from __future__ import annotations

import codecs

import pytest

from barnabas.client.text_files import UnreadableText, decode_text

TEXT = "a=1\nß=2\n"
SAVED = {
    "as it is": TEXT.encode(),
    "with a byte order mark": codecs.BOM_UTF8 + TEXT.encode(),
    "by Windows": TEXT.replace("\n", "\r\n").encode(),
    "by an old Mac": TEXT.replace("\n", "\r").encode(),
    "by PowerShell": codecs.BOM_UTF16_LE + TEXT.replace("\n", "\r\n").encode("utf-16-le"),
    "in UTF-16 of the other order": codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be"),
    "in UTF-16 without a mark": TEXT.encode("utf-16-le"),
    "in the other order without a mark": TEXT.encode("utf-16-be"),
    "in UTF-32": codecs.BOM_UTF32_LE + TEXT.encode("utf-32-le"),
    "in UTF-32 without a mark": TEXT.encode("utf-32-be"),
}


@pytest.mark.parametrize("data", SAVED.values(), ids=SAVED)
def test_one_text_however_it_was_saved(data: bytes) -> None:
    assert decode_text(data) == TEXT


def test_joined_files_have_a_mark_in_the_middle() -> None:
    marked = codecs.BOM_UTF8 + b"a\r\n"
    assert decode_text(marked + marked) == "a\na\n"
    assert decode_text("a\ufeffb".encode()) == "a\ufeffb"


@pytest.mark.parametrize("data", [b"", b"a", b"a\n", codecs.BOM_UTF8, codecs.BOM_UTF16_LE])
def test_short_ones(data: bytes) -> None:
    assert decode_text(data) == data.decode("ascii", "ignore")


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (b"a\r\nbc\xe9", "line 2, column 3: byte 0xe9 is not UTF-8; save the file as UTF-8"),
        ("ß\xe9".encode()[:-1], "line 1, column 2: byte 0xc3 is not UTF-8"),
        (b"a\rb\0", "line 2, column 2: a zero byte"),
        (codecs.BOM_UTF16_LE + "a\nbc".encode("utf-16-le") + b"x", "line 2, column 3: the file starts as UTF-16"),
    ],
)
def test_the_place_of_what_is_no_text(data: bytes, complaint: str) -> None:
    with pytest.raises(UnreadableText) as refused:
        decode_text(data)
    assert str(refused.value).startswith(complaint)


def test_a_format_may_have_an_encoding_for_what_is_not_utf_8() -> None:
    assert decode_text("Zürich".encode("latin-1"), otherwise="latin-1") == "Zürich"
    with pytest.raises(UnreadableText, match="starts as UTF-16"):
        decode_text(codecs.BOM_UTF16_LE + b"x", otherwise="latin-1")
