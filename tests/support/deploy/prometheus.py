"""A Prometheus that watches nodes, and judges them by deploy/prometheus/alerts.yml.

It looks at everything once a second. Each alert fires at once here, not after its `for:`.
"""

from __future__ import annotations

import json
import re
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

from barnabas.testing.ports import claimed
from tests.support.waiting import SECONDS, eventually

RULES: Final = Path(__file__).parents[3] / "deploy" / "prometheus" / "alerts.yml"
OF_BUSY_MACHINES: Final = {"BarnabasEventLoopBusy", "BarnabasSlowMetadata", "BarnabasSlowProduce"}
"""They may fire without any fault."""
_PAUSE: Final = 0.2
"""Between two questions. Its answers change once a second."""


class Prometheus:
    """Asks a running Prometheus."""

    def __init__(self, address: str) -> None:
        self._address = address

    def _ask(self, page: str) -> Any:
        with urllib.request.urlopen(f"http://{self._address}/api/v1/{page}", timeout=SECONDS) as answer:
            return json.load(answer)["data"]

    def is_ready(self) -> bool:
        try:
            return self._ask("status/runtimeinfo") is not None
        except urllib.error.HTTPError as error:
            error.close()
            return False
        except urllib.error.URLError:
            return False

    def firing(self) -> set[str]:
        """The names of all alerts that fire now."""
        return {alert["labels"]["alertname"] for alert in self._ask("alerts")["alerts"] if alert["state"] == "firing"}

    def last_looks(self) -> dict[str, float]:
        """When it got the metrics of each node that runs, by the address of its pages."""
        found = self._ask(f"query?query={quote('timestamp(barnabas_connections)')}")["result"]
        return {each["metric"]["instance"]: float(each["value"][1]) for each in found}

    def look_at(self, nodes: Iterable[str]) -> None:
        """Return when it has new metrics of these nodes."""
        now = time.time()
        eventually(lambda: all(self.last_looks().get(node, 0.0) > now for node in nodes), pause=_PAUSE)

    @contextmanager
    def raises(self, *names: str) -> Iterator[None]:
        """What happens in the block raises these alerts, and they were quiet before."""
        eventually(lambda: self.firing().isdisjoint(names), f"{names} are quiet", _PAUSE)
        yield
        eventually(lambda: self.firing().issuperset(names), f"{names} fire", _PAUSE)

    def raises_if_repeated(self, fault: Callable[[], None], *names: str) -> None:
        """For alerts about what happens too often."""
        deadline = time.monotonic() + SECONDS
        while not self.firing().issuperset(names):
            assert time.monotonic() < deadline, self.firing()
            fault()


@contextmanager
def watching(nodes: list[str], folder: Path, services: Iterable[str] = ()) -> Iterator[Prometheus]:
    """`nodes`: the addresses of their pages. They are healthy, so no alert fires."""
    rules = re.sub(r"\n +for: \w+", "", RULES.read_text(encoding="utf-8")).replace(":1m]", ":1s]")
    # The machine's own disk may be nearly full, so only the small disks that tests make are judged.
    rules = rules.replace("directory_size_bytes > 0", "directory_size_bytes > 0 < 1e9")
    (folder / "rules.yml").write_text(rules)
    config = {
        "global": {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s"},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "barnabas", "static_configs": [{"targets": [*nodes, *services]}]}],
    }
    (folder / "prometheus.yml").write_text(json.dumps(config))  # JSON is YAML
    with claimed(1, 1) as port, (folder / "log").open("w") as log:
        address = f"127.0.0.1:{port}"
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=series", f"--web.listen-address={address}"]
        with subprocess.Popen(["prometheus", *options], cwd=folder, stderr=log) as process:
            try:
                prometheus = Prometheus(address)
                eventually(lambda: prometheus.is_ready() or process.poll() is not None)
                assert process.poll() is None, (folder / "log").read_text()
                prometheus.look_at(nodes)
                expected = OF_BUSY_MACHINES if nodes else {*OF_BUSY_MACHINES, "BarnabasActiveControllers"}
                eventually(lambda: prometheus.firing() <= expected, "a healthy cluster raises no alert", _PAUSE)
                yield prometheus
            finally:
                process.kill()
