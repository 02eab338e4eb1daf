"""A bridge in a thread, and a plain HTTP client for it."""

import base64
import http.client
import json
from contextlib import closing, contextmanager
from itertools import count
from typing import NamedTuple
from urllib.parse import urlsplit

from barnabas.bridge.program import serve_locally
from barnabas.local.services.in_thread import service_in_thread

_names = count()


def new_name():
    return f"name-{next(_names)}"


def b64(data):
    return base64.b64encode(data).decode()


class _Bridge:
    name = role = "bridge"

    def __init__(self, settings):
        self._settings = settings

    async def serve(self, bootstrap, client, *, task_status):
        await serve_locally(
            {"listeners": "127.0.0.1:0", "kafka.bootstrap.servers": bootstrap, **self._settings}, task_status
        )


@contextmanager
def running_bridge(bootstrap, settings=None):
    with service_in_thread(_Bridge(settings or {}), bootstrap, {}) as url:
        yield Http(url)


class Reply(NamedTuple):
    status: int
    json: object
    headers: object


class Event(NamedTuple):
    name: str
    json: object
    id: str | None


class Http:
    def __init__(self, url, login=None, tls=None):
        self.url, self._tls = url, tls
        self._headers = {} if login is None else {"Authorization": f"Basic {b64(login.encode())}"}

    def connect(self):
        address = urlsplit(self.url).netloc
        if self._tls is None:
            return closing(http.client.HTTPConnection(address, timeout=120))
        return closing(http.client.HTTPSConnection(address, timeout=120, context=self._tls))

    def ask(self, method, path, body=None, headers=None):
        with self.connect() as connection:
            data = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, path, data, self._headers | (headers or {}))
            response = connection.getresponse()
            text = response.read()
            is_json = text and "json" in response.headers["content-type"]
            return Reply(response.status, json.loads(text) if is_json else text, response.headers)

    def ok(self, method, path, body=None, headers=None):
        reply = self.ask(method, path, body, headers)
        assert reply.status < 300, reply
        return reply.json

    def get(self, path):
        return self.ok("GET", path)

    def produce(self, topic, records, format="json", **more):
        headers = {"Content-Type": f"application/vnd.kafka.{format}.v2+json"}
        return self.ask("POST", f"/topics/{topic}", {"records": records, **more}, headers)

    def write(self, topic, values, partition=0):
        reply = self.produce(topic, [{"value": each, "partition": partition} for each in values])
        assert reply.status == 200, reply

    def consumer(self, group, topics=None, **options):
        """The instance's path."""
        body = {"format": "json", **options}
        path = urlsplit(self.ok("POST", f"/consumers/{group}", body)["base_uri"]).path
        if topics is not None:
            self.ok("POST", f"{path}/subscription", {"topics": topics})
        return path

    @contextmanager
    def events(self, path, last=None):
        with self.connect() as connection:
            connection.request("GET", path, None, self._headers | ({} if last is None else {"Last-Event-ID": last}))
            with connection.getresponse() as response:
                assert response.status == 200, response.read()
                yield _events(response)


def _events(response):
    fields = {}
    for line in response:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if name:
            fields[name] = value
        elif "data" in fields:
            yield Event(fields["event"], json.loads(fields["data"]), fields.get("id"))
            fields = {}


def values(records):
    return [each["value"] for each in records]
