"""The ordinary column types of PostgreSQL and MariaDB, with awkward values as SQL literals."""

import hashlib
import re
from dataclasses import dataclass, replace


@dataclass(frozen=True)
class Type:
    sql: str
    kind: str
    """Chooses the function in `meanings`."""
    values: tuple[str, ...]
    """The first is a plain one."""
    other: str
    """What a user would declare in the other database."""
    narrow: str | None = None
    """A type of both databases that cannot hold all the values."""
    beyond: tuple[str, ...] = ()
    """Values that few other systems have."""
    large: str | None = None
    """A value that PostgreSQL stores outside its row."""
    wider: str | None = None
    item: "Type | None" = None

    @property
    def digits(self):
        """After the point."""
        if found := re.search(r"(-?\d+)\)", self.sql):
            return int(found[1])
        return {"money": 2, "bigint unsigned": 0}.get(self.sql, 6)


def quoted(*texts):
    return tuple("'" + text.replace("'", "''") + "'" for text in texts)


def _each(text):
    return quoted(*text.split("|"))


def _bare(text):
    return tuple(text.split())


def _whole(sql, bits, other, **more):
    low, high = (0, 2**bits - 1) if "unsigned" in sql else (-(2 ** (bits - 1)), 2 ** (bits - 1) - 1)
    return Type(sql, "number", quoted(*map(str, (7, 0, low, high, high - 2))), other, **more)


def _array(item):
    values = (f"ARRAY[{item.values[0]}]", "'{}'", f"ARRAY[{', '.join(item.values)}]", f"ARRAY[NULL, {item.values[0]}]")
    sql = f"{item.sql}[]"
    large = f"array_fill({item.values[0]}::{item.sql}, ARRAY[{2100 if item.kind == 'boolean' else 1100}])"
    beyond = (f"ARRAY[[{item.values[0]}], [{item.values[1]}]]::{sql}",)
    return Type(sql, "array", tuple(f"{each}::{sql}" for each in values), "json", None, beyond, large, item=item)


_NOISE = hashlib.shake_128().hexdigest(1500)
_LARGE = f"'{_NOISE}'"
_TEXTS = quoted("tea", "", " a ", "null", "007", "2025-01-13", "ß☃😀", "a'b\"c\\d,{e}", "a\nb\r\n\tc", "AQI=")
_DATES = _each("2025-01-13|1970-01-01|1969-12-31|2024-02-29|1582-10-10|1000-01-01|9999-12-31")
_SECONDS = _each("2025-01-13 10:20:30|1970-01-01 00:00:00|2025-03-30 02:30:00|2025-11-02 01:30:00|1000-01-01 00:00:00")
_MILLIS = (*_SECONDS, *_each("1969-12-31 23:59:59.999|2038-01-19 03:14:08.001"))
_MICROS = (*_MILLIS, *_each("2025-01-13 23:59:59.999999|1969-12-31 23:59:59.000001|9999-12-31 23:59:59.999999"))
_ENDS = _each("infinity|-infinity|0044-03-15 BC|10000-01-01")
_INSTANTS = _each("2025-01-13 10:20:30|1970-01-02 00:00:01|2038-01-18 03:14:07")
_TIMES = _each("10:20:30|00:00:00|23:59:59.999")
_FINE_TIMES = (*_TIMES, *_each("00:00:00.000001|23:59:59.999999"))
_SINGLES = _each("1.5|0|0.1|16777215|-3.4e38|1.2e-38|1.2345678")
_DOUBLES = _each("1.5|0|0.1|3|0.30000000000000004|1.7976931348623157e308|-2.3e-308|9007199254740994")
_NO_NUMBERS = _each("NaN|Infinity|-Infinity")
_CENTS = _each("6.00|0|-0.01|1.28|-1.29|9999999.99")
_FINE = _each("6|0.000001|-99999999999999.999999")
_HUGE = _each(f"6|-0.{'0' * 29}1|{'9' * 35}.{'9' * 30}")
_JSON = _each('{"a": 1}|[]|null|"text"|7|{"é": [null, 0.10000000000000000001, 12345678901234567890123]}')
_UUIDS = _each("123e4567-e89b-12d3-a456-426614174000|00000000-0000-0000-0000-000000000000")
_BYTES = ("01ff", "", "00", "746561", "5c78800000")

POSTGRES_PREPARATION = """
    CREATE EXTENSION hstore; CREATE EXTENSION citext;
    CREATE TYPE mood AS ENUM ('glad', 'so, so', '1'); CREATE DOMAIN price AS numeric(20,6)
"""
_POSTGRES = [
    Type("boolean", "boolean", _each("true|false"), "boolean"),
    _whole("smallint", 16, "smallint", wider="integer"),
    _whole("integer", 32, "int", narrow="smallint", wider="bigint"),
    _whole("bigint", 64, "bigint", narrow="double precision"),
    Type("oid", "number", _each("7|4294967295"), "bigint", "integer"),
    Type("real", "single", _SINGLES, "float", "integer", _NO_NUMBERS),
    Type("double precision", "double", _DOUBLES, "double", "float4", _NO_NUMBERS),
    Type("numeric(9,2)", "number", _CENTS, "decimal(9,2)", "decimal(5,1)", ("'NaN'",), wider="numeric(20,6)"),
    Type("numeric(20,6)", "number", _FINE, "decimal(20,6)", "double precision"),
    Type("numeric(20,0)", "number", _each("6|-99999999999999999999"), "decimal(20,0)", "bigint"),
    Type("numeric(65,30)", "number", _HUGE, "decimal(65,30)", "decimal(38,9)"),
    Type("numeric", "number", (*_CENTS, *_each("1e40|1e-40")), "decimal(65,30)", "bigint", _NO_NUMBERS),
    Type("price", "number", _FINE, "decimal(20,6)"),
    Type("money", "number", (*_CENTS, "'-92233720368547758.08'"), "decimal(19,2)", "integer"),
    Type("text", "text", _TEXTS, "longtext", "varchar(2)", large=_LARGE),
    Type("varchar(20)", "text", _TEXTS, "varchar(20)", "varchar(3)", wider="text"),
    Type("char(5)", "padded", _each("tea||é a"), "char(5)", "char(2)"),
    Type("citext", "text", _each("Tea|ß"), "text"),
    Type("mood", "text", _each("glad|so, so|1"), "enum('glad','so, so','1')"),
    Type("bytea", "bytes", tuple(f"'\\x{each}'" for each in _BYTES), "longblob", large=f"'\\x{_NOISE * 2}'"),
    Type("date", "date", (*_DATES, "'0001-01-01'"), "date", None, _ENDS),
    Type("time(3)", "time", _TIMES, "time(3)", "time(0)", ("'24:00:00'",), wider="time"),
    Type("time", "time", _FINE_TIMES, "time(6)", "time(3)", ("'24:00:00'",)),
    Type("timetz", "zoned_time", _each("10:20:30+00|00:30:00.000001+05:45|23:00:00-08"), "varchar(40)"),
    Type("timestamp(0)", "timestamp", _SECONDS, "datetime", "date"),
    Type("timestamp(3)", "timestamp", _MILLIS, "datetime(3)", "date", _ENDS, wider="timestamp"),
    Type("timestamp", "timestamp", _MICROS, "datetime(6)", "timestamp(3)", _ENDS),
    Type("timestamptz", "timestamp", (*_MICROS, "'2025-01-13 01:00+05:45'"), "timestamp(6)", "date", _ENDS),
    Type("interval", "interval", _each("1 hour|0|-0.000001 s|3 days 1 s|1000 hours|1 year 2 mons -3 days"), "text"),
    Type("uuid", "uuid", _UUIDS, "uuid", "char(8)"),
    Type("json", "json", _JSON, "json", large=f"'[\"{_NOISE}\"]'"),
    Type("jsonb", "json", _JSON, "json", large=f"'[\"{_NOISE}\"]'"),
    Type("xml", "text", _each('<a/>|<a b="é">&amp;</a>'), "text", large=f"'<a>{_NOISE}</a>'"),
    Type("hstore", "pairs", _each('a=>1||"a b"=>NULL, "é"=>"\\""'), "json", large=f"'a=>{_NOISE}'"),
    Type("bit(1)", "bits", _each("1|0"), "bit(1)"),
    Type("bit(16)", "bits", quoted(*(f"{each:016b}" for each in (258, 0, 1, 32768))), "bit(16)", "bit(8)"),
    Type("varbit(20)", "bits", _each("100000010|0010|0|"), "bit(20)"),
    Type("inet", "address", _each("192.0.2.1|192.0.2.1/24|2001:db8::1"), "varchar(50)"),
    Type("cidr", "text", _each("192.0.2.0/24|2001:db8::/32"), "varchar(50)"),
    Type("macaddr", "text", _each("08:00:2b:01:02:03|00:00:00:00:00:00"), "varchar(50)"),
    Type("int4range", "text", _each("[1,5)|empty|(,3]"), "text"),
    Type("numrange", "text", _each("[1.50,5)|(,)"), "text"),
    Type("daterange", "text", _each("[2025-01-13,2025-02-01)|[2025-01-13,infinity)"), "text"),
    Type("tstzrange", "period", _each("[2025-01-13 10:00+02,2025-07-01 00:00:00.000001+00)|empty"), "text"),
    Type("int4multirange", "text", _each("{[1,5),[7,9)}|{}"), "text"),
    Type("tsvector", "text", _each("tea:1 cup:2A|"), "text"),
    Type("point", "point", _each("(1.5,2)|(-0.1,1e300)"), "text"),
    Type("box", "text", _each("(2,2),(1,1)|(0.1,0),(0,0)"), "text"),
]
POSTGRES = {each.sql: each for each in _POSTGRES}
_ITEMS = "boolean|smallint|integer|bigint|real|double precision|numeric(9,2)|numeric|text|mood|bytea|date|time"
_ITEMS += "|timestamp|timestamptz|interval|uuid|jsonb|inet"
POSTGRES |= {f"{name}[]": _array(POSTGRES[name]) for name in _ITEMS.split("|")}

_BLOB = Type("blob", "bytes", tuple(f"x'{each}'" for each in _BYTES), "bytea")
_MARIADB = [
    Type("boolean", "number", _bare("1 0 2 -1"), "smallint"),
    _whole("tinyint", 8, "smallint", wider="int"),
    _whole("tinyint unsigned", 8, "smallint"),
    _whole("smallint", 16, "smallint"),
    _whole("smallint unsigned", 16, "integer", narrow="smallint"),
    _whole("mediumint", 24, "integer"),
    _whole("int", 32, "integer", narrow="float4", wider="bigint"),
    _whole("int unsigned", 32, "bigint", narrow="integer"),
    _whole("bigint", 64, "bigint", narrow="double precision"),
    _whole("bigint unsigned", 64, "numeric(20,0)", narrow="bigint"),
    Type("float", "single", _SINGLES, "real", "integer"),
    Type("double", "double", _DOUBLES, "double precision", "decimal(9,2)"),
    Type("decimal(9,2)", "number", _CENTS, "numeric(9,2)", "integer", wider="decimal(20,6)"),
    Type("decimal(20,6)", "number", _FINE, "numeric", "decimal(20,2)"),
    Type("decimal(65,30)", "number", _HUGE, "numeric(65,30)", "double precision"),
    Type("char(5)", "padded", _each("tea||é a"), "char(5)"),
    Type("varchar(20)", "text", _TEXTS, "varchar(20)", "varchar(2)", wider="text"),
    Type("varchar(9) character set latin1", "text", _each("tea|é€"), "text"),
    Type("text", "text", _TEXTS, "text", None, ("x'610062'",), _LARGE),
    Type("enum('glad','so, so','1')", "text", _each("glad|so, so|1"), "mood"),
    Type("set('a','b')", "text", _each("a||a,b"), "text"),
    _BLOB,
    replace(_BLOB, sql="binary(5)"),
    replace(_BLOB, sql="varbinary(9)"),
    Type("bit(1)", "bits", _bare("1 0"), "bit(1)"),
    Type("bit(16)", "bits", _bare("258 0 1 32768"), "bit(16)"),
    Type("bit(64)", "bits", _bare("258 18446744073709551615"), "bit(64)"),
    Type("year", "number", _bare("2025 1901 2155 0"), "smallint"),
    Type("date", "date", _DATES, "date", None, _each("0000-00-00|2025-01-00")),
    Type("time(3)", "time", _TIMES, "time(3)", "time(0)", _each("-00:00:01|838:59:59|24:00:00")),
    Type("time(6)", "time", _FINE_TIMES, "time", "time(3)"),
    Type("datetime(0)", "timestamp", _SECONDS, "timestamp(0)", "date", ("'0000-00-00'",), wider="datetime(6)"),
    Type("datetime(6)", "timestamp", _MICROS, "timestamp", "timestamp(0)"),
    Type("timestamp(0)", "timestamp", _INSTANTS, "timestamptz", "date"),
    Type("timestamp(6)", "timestamp", (*_INSTANTS, "'2025-01-13 23:59:59.999999'"), "timestamptz"),
    Type("json", "json", _JSON, "jsonb"),
    Type("uuid", "uuid", _UUIDS, "uuid"),
    Type("inet6", "text", _each("2001:db8::1|::"), "inet"),
]
MARIADB = {each.sql: each for each in _MARIADB}
TYPES = {"postgres": POSTGRES, "mariadb": MARIADB}
