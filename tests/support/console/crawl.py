"""Follows the console's links in a browser, to one page of each kind."""

from __future__ import annotations

import re
from urllib.parse import urlsplit

from starlette.routing import compile_path

from barnabas.console.areas import all_areas

_NO_PAGES = re.compile(r"/download$|/events$|/\d+/\d+/\w+$|/count$|^/sql/(?:results|sources|completions|history)$")


def kinds() -> dict[str, re.Pattern[str]]:
    """The path of each page and action, with its pattern."""
    paths = [page.path for area in all_areas() for page in area.pages if not _NO_PAGES.search(page.path)]
    paths += [f"/do/{action.name}" for area in all_areas() for action in area.actions]
    return {path: compile_path(path)[0] for path in paths if "{part:" not in path}


def crawl(tab, prefer: str = "", first=("/",)):
    """Open each kind of page once, and yield its path and status. Links with the text `prefer` are opened first."""
    known, waiting, seen = kinds(), {}, set()

    def offer(link):
        path = urlsplit(link).path.removeprefix(tab.base)
        kind = next((kind for kind, pattern in known.items() if pattern.match(path)), None)
        if kind is None or kind in seen or _NO_PAGES.search(path):
            return
        if kind not in waiting or (prefer in link and prefer not in waiting[kind]):
            waiting[kind] = link

    for link in first:
        offer(link)
    while waiting:
        kind = next(iter(waiting))
        seen.add(kind)
        status = tab.go(waiting.pop(kind), status=None).status
        links = tab.page.eval_on_selector_all("a[href^='/']", "all => all.map(a => a.getAttribute('href'))")
        yield kind, status
        for link in links:
            offer(link)
