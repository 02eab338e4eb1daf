"""Sends orders to running brokers over HTTP: which requests should fail, and more (`broker/test_controls.py`)."""

from __future__ import annotations

import json
from collections.abc import Iterable
from http.client import HTTPConnection
from typing import Any, Final

_SECONDS: Final = 60.0


class OrderRefused(Exception):
    """A broker did not carry out the order. The text says why."""


def order(brokers: Iterable[str], action: str, **given: Any) -> None:
    """Give an order to the brokers with these HTTP addresses."""
    for address in brokers:
        host, _, port = address.rpartition(":")
        connection = HTTPConnection(host, int(port), timeout=_SECONDS)
        try:
            headers = {"Content-Type": "application/json"}
            connection.request("POST", f"/test/{action}", json.dumps(given), headers=headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        except OSError as error:
            raise OrderRefused(f"{action}: the broker at {address} does not answer: {error}") from None
        finally:
            connection.close()
        if answer.status != 200:
            raise OrderRefused(f"{action}: {text.strip()}")
