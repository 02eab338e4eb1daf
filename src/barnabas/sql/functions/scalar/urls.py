"""Functions that take URLs apart, as RFC 3986 divides them."""

from __future__ import annotations

import re
from urllib.parse import quote_plus, unquote, unquote_plus

from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import bounded
from barnabas.sql.functions.model import Category

define = Category("URLs")
_URL = re.compile(
    r"(?:(?P<scheme>[a-zA-Z][a-zA-Z0-9+.-]*+):)?(?://(?P<authority>[^/?#]*+))?(?P<path>[^?#]*+)"
    r"(?:\?(?P<query>[^#]*+))?(?:#(?P<fragment>[^#]*+))?"
)
_AUTHORITY = re.compile(r"(?:[^@]*+@)?(?P<host>\[[0-9a-fA-F:.]++\]|[a-zA-Z0-9._-]++)(?::(?P<port>[0-9]{1,9})?)?")
_BAD_ESCAPE = re.compile(r"%(?![0-9a-fA-F]{2})")
_FORBIDDEN = re.compile(r'[\x00-\x20\x7f"<>\\^`{|}]')


def _part(url: str, name: str) -> str | None:
    match = None if _FORBIDDEN.search(url) or _BAD_ESCAPE.search(url) else _URL.fullmatch(url)
    if match and name in ("path", "query") and match["scheme"] and match["path"][:1] not in ("", "/"):
        return None  # such as a mailto: address
    if match and name in ("host", "port"):
        match = _AUTHORITY.fullmatch(match["authority"] or "")
    return match[name] if match else None


def _define_part(name: str, part: str, what: str, result: str) -> None:
    def extract(url: str) -> str | None:
        found = _part(url, part)
        return found and unquote(found)

    doc = f"{what} NULL if there is none, or the URL is not valid.\n{name}('https://shop.example/a%20b?q=1#top') => "
    define(name, "url STRING -> STRING", doc=f"{doc}'{result}'")(extract)


_define_part("URL_EXTRACT_PROTOCOL", "scheme", "The scheme.", "https")
_define_part("URL_EXTRACT_HOST", "host", "The host.", "shop.example")
_define_part("URL_EXTRACT_PATH", "path", "The decoded path.", "/a b")
_define_part("URL_EXTRACT_QUERY", "query", "The decoded query.", "q=1")
_define_part("URL_EXTRACT_FRAGMENT", "fragment", "The decoded fragment.", "top")


@define("URL_EXTRACT_PORT", "url STRING -> INTEGER")
def url_extract_port(url: str) -> int | None:
    """The port. NULL if the URL names none, or is not valid.

    URL_EXTRACT_PORT('https://shop.example:8443/') => 8443
    """
    return int(port) if (port := _part(url, "port")) else None


@define("URL_EXTRACT_PARAMETER", "url STRING, name STRING -> STRING")
def url_extract_parameter(url: str, name: str) -> str | None:
    """The decoded value of the first parameter with this name. It is empty without `=`, and NULL if there is none.

    URL_EXTRACT_PARAMETER('https://shop.example/?page=2&q=salt%26pepper', 'q') => 'salt&pepper'
    """
    for parameter in (_part(url, "query") or "").split("&"):
        key, _, value = parameter.partition("=")
        if unquote(key) == name:
            return unquote(value)
    return None


@define("URL_ENCODE_PARAM", "text STRING -> STRING")
def url_encode_param(text: str) -> str:
    """Encodes a text as an HTML form does, for use in a query.

    URL_ENCODE_PARAM('salt & pepper') => 'salt+%26+pepper'
    """
    return bounded(quote_plus(text, safe="*", errors="replace").replace("~", "%7E"))


@define("URL_DECODE_PARAM", "text STRING -> STRING")
def url_decode_param(text: str) -> str:
    """Undoes URL_ENCODE_PARAM.

    URL_DECODE_PARAM('salt+%26%20pepper') => 'salt & pepper'
    """
    if _BAD_ESCAPE.search(text):
        raise EvaluationError("two hexadecimal digits must follow each %")
    return unquote_plus(text)
