"""Random classes with random values, for the typed serializers."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntEnum, StrEnum
from random import Random
from typing import Annotated, Any, Literal, NamedTuple, NotRequired, TypedDict
from uuid import UUID

import msgspec
import pydantic

from barnabas.client.schemas import Digits

EAST = timezone(timedelta(hours=5, minutes=30))
Colour = Enum("Colour", {"RED": "red", "BLUE": "blue"})
Size = IntEnum("Size", ["SMALL", "LARGE"])
Side = StrEnum("Side", ["buy", "sell"])
Money = Annotated[Decimal, Digits(30, 2)]
FITTING: dict[Any, list[Any]] = {
    str: ["", "red", "1.5", "2020-01-01", "é\0😀", str(UUID(int=7))],
    int: [0, 1, -(2**63), 2**63 - 1, 1_690_000_000],
    float: [0.1, -2.0, 1e300, 5e-324, 3],
    bool: [True, False],
    bytes: [b"", b"\0\xff"],
    datetime: [datetime(2026, 1, 2, 3, 4, 5, 678901, EAST), datetime(1, 1, 1, tzinfo=UTC)],
    date: [date.min, date.max, date(1969, 12, 31)],
    time: [time.min, time.max],
    UUID: [UUID(int=0), UUID(int=2**128 - 1)],
    Money: [Decimal("0.00"), Decimal("-1.28"), Decimal("1E+3"), Decimal("9" * 28 + ".99")],
    Literal["a", "b"]: ["a", "b"],
    **{kind: list(kind) for kind in (Colour, Size, Side)},
}
NEARLY: dict[Any, list[Any]] = {
    str: ["\ud800", Side.buy],
    int: [2**63, 1.5, 2.0],
    float: [2**60 + 1, "1.5", Decimal("0.1"), float("inf")],
    bytes: [bytearray(b"a"), "a"],
    datetime: [datetime(2026, 1, 2), datetime.min.replace(tzinfo=EAST), date(2026, 1, 2), 5],
    date: [datetime(2026, 1, 2, 3), "2020-01-01", 5],
    time: [time(1, tzinfo=EAST), 5],
    UUID: [str(UUID(int=7))],
    Money: [Decimal("0.001"), Decimal("1E+40"), 0.1, b"\1", "1.5"],
}
STRAY = [None, (1, 2), {1}, {1: 2}, {"f0": 1}, [], *itertools.chain(*FITTING.values(), *NEARLY.values())]
FAMILIES = ("dataclass", "typeddict", "struct", "model")


class Drawn(NamedTuple):
    hint: Any
    value: Callable[[], Any]


class Classes:
    """With `mischief` 0, the format must take every class and value. Otherwise it is the chance of each oddity."""

    def __init__(self, random: Random, format: str, family: str, mischief: float) -> None:
        self.random, self.format, self.family, self.mischief = random, format, family, mischief
        self.numbers = itertools.count()

    def is_odd(self) -> bool:
        return self.random.random() < self.mischief

    def any(self, depth: int) -> Drawn:
        makers = [self.scalar] * 4 + [self.list, self.dict, self.optional, self.union, self.record] * (depth > 0)
        hint, value = self.random.choice(makers)(depth - 1)
        return Drawn(hint, lambda: self.random.choice(STRAY) if self.is_odd() else value())

    def scalar(self, depth: int, among: Any = FITTING) -> Drawn:
        hint = self.random.choice([*among])
        return Drawn(hint, lambda: self.random.choice(NEARLY.get(hint, STRAY) if self.is_odd() else FITTING[hint]))

    def list(self, depth: int) -> Drawn:
        hint, value = self.any(depth)
        return Drawn(list[hint], lambda: [value() for _ in range(self.random.randrange(3))])

    def dict(self, depth: int) -> Drawn:
        hint, value = self.any(depth)
        keys = ["f0", "", 1 if self.is_odd() else "-type"]
        return Drawn(dict[str, hint], lambda: {key: value() for key in keys[: self.random.randrange(4)]})

    def optional(self, depth: int) -> Drawn:
        return self.either(self.any(depth), Drawn(None, lambda: None))

    def union(self, depth: int) -> Drawn:
        if self.mischief:
            return self.either(self.any(depth + 1), self.any(depth + 1))
        records = [self.record(depth) for _ in range(2 if self.format == "AVRO" else 1)]
        return self.either(*records, self.list(depth), self.scalar(0, [Colour, str, UUID]), self.scalar(0, [int]))

    def either(self, *members: Drawn) -> Drawn:
        hint = members[0].hint
        for each in members[1:]:
            hint |= each.hint
        return Drawn(hint, lambda: self.random.choice(members).value())

    def record(self, depth: int) -> Drawn:
        number = 0 if self.is_odd() else next(self.numbers)
        first = 0 if self.mischief else number
        fields = {f"f{first + each}": self.any(depth) for each in range(self.random.randint(1, 3))}
        hints = {name: each.hint for name, each in fields.items()}
        kind, make = getattr(self, self.family)(f"R{number}", hints)
        if self.is_odd():
            _, make = getattr(self, self.family)("Other", hints)
        return Drawn(kind, lambda: make(**{name: each.value() for name, each in fields.items()}))

    def hooks(self, hints: Any) -> Any:
        def double(value: Any, *context: Any) -> None:
            for name in hints:
                if type(found := getattr(value, name)) in (int, str, list):
                    found *= 2
                    setattr(value, name, found)

        return {"model_post_init" if self.family == "model" else "__post_init__": double} if self.is_odd() else {}

    def dataclass(self, name: str, hints: Any) -> Any:
        late = [("paid", bool, dataclasses.field(init=False, default=False))] * self.is_odd()
        options = {"slots": self.random.random() < 0.5, "namespace": self.hooks(hints)}
        kind = dataclasses.make_dataclass(name, [*hints.items(), *late], **options)

        def make(**fields: Any) -> Any:
            value = kind(**fields)
            if late:
                value.paid = self.random.random() < 0.5
            return value

        return kind, make

    def typeddict(self, name: str, hints: Any) -> Any:
        kind = TypedDict(name, {**hints, "note": NotRequired[str | None if self.is_odd() else str]})
        more = [{}, {"note": "a"}, *[{"other": 1}] * self.is_odd()]
        return kind, lambda **fields: fields | self.random.choice(more)

    def struct(self, name: str, hints: Any) -> Any:
        rename = self.random.choice([None, "upper"])
        kind = msgspec.defstruct(name, [*hints.items()], rename=rename, namespace=self.hooks(hints))
        return kind, kind

    def model(self, name: str, hints: Any) -> Any:
        config = {"alias_generator": self.random.choice([None, str.upper]), "strict": self.random.random() < 0.5}
        body = {"__annotations__": hints, "__module__": __name__, "model_config": config, **self.hooks(hints)}
        kind = type(name, (pydantic.BaseModel,), body)
        return kind, kind.model_construct
