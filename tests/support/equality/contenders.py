"""Three nodes in step: the previous release, and this one as installed and in pure Python.

They share a wall clock that stands still between requests, so all times must be equal. Only ports and the random ids of
topics, fetch sessions and members may differ. The test speaks in the ids of the previous release.
"""

import mmap
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

from msgspec import Struct
from msgspec.structs import asdict, replace

from barnabas.local.layout import CONTROLLER_OFFSET, HTTP_OFFSET
from barnabas.local.probe import probe_ready
from barnabas.protocol import codec, framing
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.records.batch import ATTRIBUTES_OFFSET, CRC_OFFSET, RecordBatch
from barnabas.protocol.records.crc32c import crc32c
from barnabas.testing.ports import claimed
from tests.interop.comparison.talk import CLOSED, response_class
from tests.support.clusters.wire import Wire
from tests.support.releases.two_releases import environment
from tests.support.waiting import SECONDS, eventually

FORMS = {"previous": ("previous", ""), "installed": ("this", ""), "pure Python": ("this", "1")}
"""The release of each contender, and its BARNABAS_PURE_PYTHON."""
SUFFIXES = (".log", ".index", ".timeindex", ".txnindex", ".snapshot")
START_MS = 1_800_000_000_000
NEVER = 2**31 - 1
SETTINGS = {
    "process.roles": "broker,controller",
    "node.id": 1,
    "barnabas.auto.format": "true",
    "controller.listener.names": "CONTROLLER",
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": 2,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    # Nothing may happen just because time has passed.
    "log.cleaner.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "group.consumer.assignment.interval.ms": 0,
} | dict.fromkeys(
    [
        "broker.session.timeout.ms",
        "log.initial.task.delay.ms",
        "log.retention.check.interval.ms",
        "offsets.commit.timeout.ms",
        "offsets.retention.check.interval.ms",
        "transaction.max.timeout.ms",
        "group.max.session.timeout.ms",
        "group.consumer.session.timeout.ms",
        "group.consumer.max.session.timeout.ms",
        "connections.max.idle.ms",
    ],
    NEVER,
)


class Contender:
    """One node with both roles."""

    def __init__(self, name, directory, sources, settings, stack):
        self.name, self.port = name, stack.enter_context(claimed(1, 1))
        self.data, self.output = directory / name, directory / f"{name}.out"
        self.ids, self.sessions, self._wires = {}, {}, {}
        controller = f"127.0.0.1:{self.port + CONTROLLER_OFFSET}"
        settings = SETTINGS | settings | {"log.dirs": self.data, "controller.quorum.voters": f"1@{controller}"}
        settings["listeners"] = f"PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://{controller}"
        settings["http.listener"] = f"127.0.0.1:{self.port + HTTP_OFFSET}"
        if name != "previous":  # otherwise appends with old timestamps end segments at other offsets
            settings["barnabas.kafka.defaults"] = "true"
        config = directory / f"{name}.properties"
        config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        command = [sys.executable, "-P", Path(__file__).with_name("stopped_clock.py"), directory / "clock", config]
        release, pure = FORMS[name]
        env = environment(sources, release) | {"BARNABAS_PURE_PYTHON": pure, "CLUSTER_ID": "equal"}
        with self.output.open("wb") as output:
            self.process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=output, env=env))
        stack.callback(self.process.kill)
        stack.callback(lambda: [wire.close() for wire in self._wires.values()])

    def is_ready(self):
        assert self.process.poll() is None, self.output.read_text()
        return probe_ready(self.port + HTTP_OFFSET)

    def send(self, calls, line="main"):
        """Send requests, each with its version, in one write. `line` names the connection."""
        data = b""
        for number, (request, version) in enumerate(calls):
            session = self.sessions.get(request.session_id) if isinstance(request, FetchRequest) else None
            own = replace(request, session_id=session) if session else request
            data += b"".join(framing.encode_request(number, "test", own, version))
        for shared, own in self.ids.items():
            data = data.replace(shared, own)
        if line not in self._wires:
            self._wires[line] = Wire(f"127.0.0.1:{self.port}")
        self._wires[line].send(data)

    def receive(self, number, request, version, line="main"):
        if line not in self._wires or (frame := self._wires[line].receive()) is None:
            if wire := self._wires.pop(line, None):
                wire.close()
            return CLOSED
        frame = self._with_shared_ids(frame)
        correlation_id, offset = framing.decode_response_header(request.API_KEY, version, frame)
        response, end = codec.decode(response_class(request), version, frame, offset)
        assert (correlation_id, end) == (number, len(frame)), f"{self.name} responds to {request!r} with {frame!r}"
        for endpoint in getattr(response, "node_endpoints", ()):
            endpoint.port -= self.port
        return response

    def ask(self, request, version):
        self.send([(request, version)])
        return self.receive(0, request, version)

    def _with_shared_ids(self, data):
        for shared, own in self.ids.items():
            data = data.replace(own, shared)
        return data

    def files(self):
        found = {}
        for path in self.data.glob("*/*"):
            if path.suffix in SUFFIXES and not path.parent.name.startswith("__cluster_metadata"):
                has_ids = path.suffix == ".log" and path.parent.name.startswith("__consumer_offsets")
                data = path.read_bytes()
                found[str(path.relative_to(self.data))] = b"".join(self._batches(data)) if has_ids else data
        return found

    def _batches(self, data):
        """With the shared ids, and the CRC that goes with them."""
        while data:
            batch = RecordBatch(data)
            assert crc32c(data[ATTRIBUTES_OFFSET : batch.size]) == batch.crc, self.name
            rest = self._with_shared_ids(data[ATTRIBUTES_OFFSET : batch.size])
            yield data[:CRC_OFFSET] + crc32c(rest).to_bytes(4) + rest
            data = data[batch.size :]


class Contenders:
    """Sends each request to all nodes, and returns their common response."""

    def __init__(self, nodes, clock, allowed):
        """`allowed(path, previous, this)` says whether a field or a file may differ from the previous release's."""
        self.nodes, self.clock, self._allowed, self._count = nodes, clock, allowed, 0

    def ask(self, request, version):
        return self.pipeline([(request, version)])[0]

    def pipeline(self, calls):
        self.send(calls)
        return self.receive(calls)

    def send(self, calls, line="main"):
        for node in self.nodes:
            node.send(calls, line)

    def receive(self, calls, line="main"):
        responses = []
        for number, (request, version) in enumerate(calls):
            if getattr(request, "acks", 1):
                self._count += 1
                each = [node.receive(number, request, version, line) for node in self.nodes]
                self._share_session(request, each)
                if each.count(each[0]) < len(each):
                    shown = "".join(f"\n{n.name}: {one!r}" for n, one in zip(self.nodes, each, strict=True))
                    asked = f"request {self._count}, at v{version}, {number + 1} of {len(calls)} in its write"
                    self._compare([dict(_fields(one, request.NAME)) for one in each], f"{asked}: {request!r}{shown}")
                responses.append(each[0])
        return responses

    def _share_session(self, request, responses):
        if all(isinstance(each, FetchResponse) and each.session_id for each in responses):
            shared = responses[0].session_id
            for node, response in zip(self.nodes, responses, strict=True):
                if request.session_epoch == 0:
                    node.sessions[shared] = response.session_id
                if node.sessions.get(shared) == response.session_id:
                    response.session_id = shared

    def new_id(self, request, version, pick):
        """Learn a random id, whose bytes `pick` takes from each node's response."""
        ids = [pick(node.ask(request, version)) for node in self.nodes]
        for node, own in zip(self.nodes, ids, strict=True):
            node.ids[ids[0]] = own
        return ids[0]

    def wait(self, request, version, holds):
        """Ask each node until its response is as wanted."""
        for node in self.nodes:
            eventually(lambda node=node: holds(node.ask(request, version)), f"{node.name}: {request!r}")

    def stop_and_compare_files(self):
        for node in self.nodes:
            node.process.terminate()
        for node in self.nodes:
            assert node.process.wait(SECONDS) == 0, node.output.read_text()
            assert [line for line in node.output.read_text().splitlines() if "Traceback" in line] == [], node.name
        files = [node.files() for node in self.nodes]
        self._compare(files, f"the files in {self.nodes[0].data.parent}")
        return files[0]

    def _compare(self, found, context):
        for path in sorted(set().union(*found)):
            previous, installed, pure = values = [each.get(path, "<missing>") for each in found]
            if installed != pure or (previous != installed and not self._allowed(path, previous, installed)):
                raise AssertionError(
                    f"{path} differs: {dict(zip(FORMS, _excerpts(values), strict=True))}\nin {context}"
                )


def _fields(value, path):
    if isinstance(value, Struct):
        for name, each in asdict(value).items():
            yield from _fields(each, f"{path}.{name}")
    elif isinstance(value, list) and value:
        for index, each in enumerate(value):
            yield from _fields(each, f"{path}.{index}")
    else:
        yield path, bytes(value) if isinstance(value, memoryview) else value


def _excerpts(values):
    if not all(isinstance(each, bytes) for each in values):
        return [f"{len(each)} bytes" if isinstance(each, bytes) else each for each in values]
    at = next((at for at, row in enumerate(zip(*values, strict=False)) if len(set(row)) > 1), min(map(len, values)))
    return [f"{len(each)} bytes, at {at}: {each[at : at + 24].hex()}" for each in values]


@contextmanager
def contenders(directory, sources, settings, allowed):
    (directory / "clock").write_bytes(START_MS.to_bytes(8, sys.byteorder))
    with ExitStack() as stack, (directory / "clock").open("r+b") as file:
        nodes = [Contender(name, directory, sources, settings, stack) for name in FORMS]
        for node in nodes:
            eventually(node.is_ready, f"{node.name} is ready")
            assert ('"data_path":"compiled"' in node.output.read_text().replace(" ", "")) == (node.name == "installed")
        yield Contenders(nodes, memoryview(mmap.mmap(file.fileno(), 8)).cast("q"), allowed)
