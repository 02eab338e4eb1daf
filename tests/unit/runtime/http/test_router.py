"""Which route a request takes."""

import pytest

from barnabas.runtime.http.router import Match, Router, path_parts

ROUTER = Router({"GET /": 0, "GET /a/types": 1, "GET /a/{id}": 2, "PUT /a/{id}/b/{part}": 3, "* /test/*": 4})


@pytest.mark.parametrize(
    ("request_line", "value"),
    [
        ("GET /", 0),
        ("GET /a/types", 1),
        ("GET /a/7", 2),
        ("PUT /a/7", None),
        ("GET /a", None),
        ("GET /a/7/", None),
        ("PUT /a/7/b/8/c", None),
        ("GET /test", None),
        ("GET /test/", 4),
        ("POST /test/heal", 4),
        ("DELETE /test/a/b/c/d/e/f", 4),
    ],
)
def test_the_first_route_that_fits(request_line, value):
    method, path = request_line.split()
    found = ROUTER.find(method, path_parts(path))
    assert (None if found is None else found.value) == value


def test_names_stand_for_the_parts_of_the_path():
    assert ROUTER.find("PUT", ["a", "*", "b", "x/y"]) == Match("PUT /a/{id}/b/{part}", 3, {"id": "*", "part": "x/y"})
