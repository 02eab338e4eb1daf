"""Plays the company: it appends the generator's events to two log files, and posts others to the webhook."""

import json
import threading
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import httpx2
from generator import Generator, Line


class Feed:
    def __init__(self, folder: Path, webhook: str, token: str) -> None:
        self.sent: Counter[str] = Counter()
        """The events of each source so far."""
        self._folder, self._webhook = folder, webhook
        self._http = httpx2.Client(headers={"Authorization": f"Bearer {token}"}, timeout=30, trust_env=False)
        self._posters = ThreadPoolExecutor(16)
        self._posts: list[Future[None]] = []
        self._closed = threading.Event()

    def run(self, generator: Generator, rate: float, attack_every: float, stop: threading.Event) -> None:
        """Send `rate` harmless events a second, and an attack every so many seconds, until `stop` is set."""
        began, events, attacks = time.monotonic(), 0, 0
        while not stop.wait(0.1):
            now, seconds = datetime.now(UTC), time.monotonic() - began
            lines = []
            while events < seconds * rate:
                lines.append(generator.usual(now))
                events += 1
                if events >= attacks * attack_every * rate:
                    lines += generator.attack(now)
                    attacks += 1
            self.send(lines)

    def send(self, lines: Sequence[Line]) -> None:
        for source in ("sshd", "firewall"):
            with (self._folder / f"{source}.log").open("a") as log:
                log.writelines(f"{line.text}\n" for line in lines if line.source == source)
        while self._posts and self._posts[0].done():
            self._posts.pop(0).result()
        self._posts += [self._posters.submit(self._post, line.text) for line in lines if line.source == "audit"]
        self.sent.update(line.source for line in lines)

    def _post(self, body: str) -> None:
        """Like a cloud provider, try until the event is certainly stored. So it may be stored twice."""
        headers = {"X-Delivery": str(json.loads(body)["id"])}
        while not self._closed.is_set():
            try:
                self._http.post(self._webhook, content=body, headers=headers).raise_for_status()
                return
            except httpx2.HTTPError as error:
                if isinstance(error, httpx2.HTTPStatusError) and error.response.is_client_error:
                    raise
                self._closed.wait(1)

    def close(self) -> None:
        """Give up the posts that still wait."""
        self._closed.set()
        self._posters.shutdown()
        self._http.close()
