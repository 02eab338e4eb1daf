"""The translation declares what the annotations say, and refuses code whose meaning would change."""

from textwrap import dedent

import pytest
from cygen.sources import Package
from cygen.translation import write

HEAD = "from barnabas.compiled import WideInt, compiled\n"


def translated(folder, **modules):
    """The text of all definitions, and of the main file."""
    (folder / "in").mkdir()
    for name, text in {"compiled": "WideInt = int\n", **modules}.items():
        (folder / "in" / f"{name}.py").write_text(text if name == "compiled" else HEAD + dedent(text))
    write(Package({"barnabas": folder / "in"}), folder / "out" / "all.pyx")
    return {path.stem: path.read_text() for path in (folder / "out").rglob("*.*") if path.is_file()}


def test_fields_get_the_types_of_their_annotations_and_first_values(tmp_path):
    source = """
        @compiled
        class Log:
            def __init__(self, start: int, name: str, wide: WideInt) -> None:
                self.start, self.name, self.wide = start, name, wide
                self.is_open = True
                self.limit: int | None = None
                self.next: Log | None = None
    """
    fields = [line.split()[2:] for line in translated(tmp_path, log=source)["Log"].splitlines() if "public" in line]
    assert {name: kind for kind, name in fields} == {
        "start": "int64_t",
        "name": "object",
        "wide": "object",
        "is_open": "bint",
        "limit": "object",
        "next": "Log",
    }


def test_a_statement_keeps_its_line_and_a_lent_constant_is_noted(tmp_path):
    source = """
        from barnabas.sizes import MOST

        @compiled
        def fits(
            size: int,
        ) -> bool:
            # a comment
            return size <= MOST
    """
    files = translated(tmp_path, log=source, sizes="MOST = 2 * 512\n")
    line = files["fits"].splitlines()[(HEAD + dedent(source)).splitlines().index("    return size <= MOST")]
    assert line.split() == ["return", "cython.cast(int64_t,", "size)", "<=", "cython.cast(int64_t,", "1024)"]
    assert "'sizes.py'" in files["all"].partition("SOURCES")[2]


def test_a_name_with_values_of_two_classes_stays_an_object(tmp_path):
    source = """
        @compiled
        class Leader: ...

        class Follower: ...

        @compiled
        def choose(leader: Leader | None, follower: Follower) -> None:
            role, same = leader or follower, leader
    """
    assert "@cython.locals(same=Leader)\n" in translated(tmp_path, roles=source)["choose"]


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("@compiled\ndef f():\n    return lambda: 1", "closure or generator"),
        ("@compiled\ndef f():\n    yield 1", "closure or generator"),
        ("@compiled\ndef f(*all): ...", "fixed parameters"),
        ("X = object()\n@compiled\ndef f(x=X): ...", "literals or integers"),
        ("@cache\n@compiled\ndef f(): ...", "would be ignored"),
        ("n = 0\ndef g():\n    global n\n@compiled\ndef f():\n    return n", "reads a global name once"),
        ("@compiled\nclass A(Exception): ...", "base that is not compiled"),
        ("@compiled\nclass A:\n    def f(self):\n        super().f()", r"super\(\) does not work"),
        ("@compiled\nclass A:\n    def __del__(self): ...", "__del__ does not work"),
        ("import msgspec\n@compiled\nclass A(msgspec.Struct):\n    a: int", "needs eq=False"),
        ("class A:\n    @compiled\n    def f(self): ...\nclass B(A): ...", "would be ignored"),
    ],
)
def test_it_refuses(source, reason, tmp_path):
    with pytest.raises(SyntaxError, match=reason):
        translated(tmp_path, wrong=source)
