"""Runs a case on real servers."""

import contextlib
import io
import json
import re
from collections import Counter
from dataclasses import replace

import fastavro
from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import NewTopic
from google.protobuf.wrappers_pb2 import Int32Value

from barnabas.connect.connectors.capture.incremental.state import State
from barnabas.connect.runtime.offsets.file import decode
from tests.support.connect.copies.cases import CATCH_UP, KILL, MIRRORS, SNAPSHOT, START, History
from tests.support.connect.copies.connectors import prepare_sink, source_config
from tests.support.connect.copies.verdicts import Original, Verdict, compare, tolerated_columns
from tests.support.waiting import eventually


def check(servers, case):
    """If a column stops a connector, the case runs again without it, so that it hides no other."""
    verdict, cases = Verdict(), [case]
    while cases:
        with contextlib.ExitStack() as stack:
            run = _Run(servers, cases.pop(), stack)
            run.play()
            cases += run.judge(verdict)
    return verdict


def _id(converter, key):
    if converter == "avro":
        return fastavro.schemaless_reader(io.BytesIO(key[5:]), "int")
    if converter == "protobuf":
        return Int32Value.FromString(key[6:]).value
    fields = json.loads(key[5:] if converter == "json-schema" else key)
    return fields.get("payload", fields)["id"]


class _Run:
    def __init__(self, servers, case, stack):
        self._servers, self._case, self._name = servers, case, next(servers.names)
        self._history = History(case)
        self._original = Original(self._history)
        self._topic, self._dead = f"{self._name}.public.t", f"{self._name}.refused"
        self._partitions = 3 if "partitions" in case.features else 1
        self._failures, self._arrived, self._ends, self._letters, self._sentinels = {}, {}, {}, [], set()

        sessions = stack.enter_context(servers.databases(case.zone))
        self._source = sessions[case.dialect]
        sizes = {self._topic: self._partitions, self._dead: 1}
        for created in servers.admin.create_topics([NewTopic(*each, 1) for each in sizes.items()]).values():
            created.result()
        stack.callback(lambda: [each.result() for each in servers.admin.delete_topics(list(sizes)).values()])
        settings = {"group.id": "oracle", "enable.auto.commit": False, "fetch.wait.max.ms": 100}
        self._consumer = stack.enter_context(contextlib.closing(Consumer(servers.client | settings)))
        self._consumer.assign([TopicPartition(topic, n, 0) for topic, size in sizes.items() for n in range(size)])
        self._sinks = {kind: prepare_sink(case, kind, self._name, sessions, servers) for kind in case.sinks}
        self._configs = {"source": source_config(case, self._name, self._source)}
        self._configs |= {kind: sink.config for kind, sink in self._sinks.items()}
        stack.callback(lambda: [servers.rest.delete(self._path(each)) for each in self._configs])

    def play(self):
        for step in self._history.steps():
            if step == KILL:
                self._servers.replace_worker()
            if step in (START, KILL):
                self._start()
            elif step == SNAPSHOT:
                self._signal("execute-snapshot")
            elif step == CATCH_UP:
                self._catch_up(1)
            else:
                self._write(step)
        self._wait("source", lambda: "incremental" not in self._case.features or not self._snapshots().jobs)
        if self._case.may_repair:
            self._wait_for_repairs()
        self._catch_up(self._partitions)
        if "source" not in self._failures:
            for kind in self._sinks:
                self._wait(kind, lambda kind=kind: self._has_committed(kind))
            _, end = self._consumer.get_watermark_offsets(TopicPartition(self._dead, 0))
            eventually(lambda: self._consume() or len(self._letters) >= end, "the dead letters are read")

    def judge(self, verdict):
        """Returns the cases that are still to run."""
        case = self._case
        if "source" in self._failures:
            named = verdict.refuse(case, "source", self._failures["source"])
            return [case.tamed(named)] if named else []
        again = {}
        for kind, sink in self._sinks.items():
            refused, blocking = Counter(), set()
            for connector, id, message in self._letters:
                if connector == f"{self._name}-{kind}":
                    refused[id] += 1
                    named = verdict.refuse(case, kind, message)
                    blocking |= named if id in self._sentinels else set()
            if kind in self._failures:
                blocking |= verdict.refuse(case, kind, self._failures[kind])
            else:
                compare(verdict, self._original, kind, sink, refused)
                if case.is_captured and kind in MIRRORS:
                    self._verify(verdict, kind, refused)
            if blocking:
                again.setdefault(frozenset(blocking), []).append(kind)
        return [replace(case.tamed(names), sinks=tuple(kinds)) for names, kinds in again.items()]

    def _verify(self, verdict, kind, refused):
        """Where the oracle finds no fault, the product's own comparison may name only refused rows."""
        request = {"sources": [f"{self._name}-source"], "max_keys": 10_000}
        answer = self._servers.rest.post(f"{self._path(kind)}/verify", json=request)
        if answer.status_code == 404 or any(connector == kind for connector, _ in verdict.faults):
            return  # older releases lack the route
        last, _ = json.JSONDecoder().raw_decode(answer.text.rpartition("data: ")[2])
        tolerated = tolerated_columns(self._case, kind)
        for table in last.get("tables") or [{"state": "failed", "keys": []}]:
            keys = [each for each in table["keys"] if int(each["key"]["id"]) not in refused]
            alarms = [each for each in keys if not (each["columns"] and tolerated.issuperset(each["columns"]))]
            if alarms or table["state"] == "failed" or (table["state"] != "equal" and not refused and not keys):
                verdict.fault(kind, "a false alarm of verify", str(alarms or last))

    def _path(self, connector):
        return f"/connectors/{self._name}-{connector}"

    def _start(self):
        for connector, config in self._configs.items():
            answer = self._servers.rest.put(f"{self._path(connector)}/config", json=config)
            if not answer.is_success:
                self._failures[connector] = answer.json()["message"]
        if "incremental" in self._case.features:
            self._signal("log")  # an answer shows that the stream has begun

    def _signal(self, type):
        def is_answered():
            signal = {"id": type, "type": type, "data": {"data-collections": [".*[.]t"]}}
            self._servers.rest.ok("POST", f"{self._path('source')}/signals", signal)
            return type in self._snapshots().reports

        self._wait("source", is_answered)

    def _snapshots(self):
        offsets = self._servers.rest.ok("GET", f"{self._path('source')}/offsets")["offsets"]
        return State.from_offset(offsets[0]["offset"] if offsets else {})

    def _wait_for_repairs(self):
        """A status may lag, so the stored offsets decide. Their first change may come from before the migration."""
        self._catch_up(1)
        for _ in range(2):
            before = self._stored()
            self._catch_up(1)
            self._wait("source", lambda before=before: self._stored() != before)
        self._wait("source", lambda: not any("need" in json.loads(it.get("entry", "{}")) for it in self._stored()))

    def _stored(self):
        """The source's offsets, with the private ones that the REST API leaves out."""
        path = self._servers.folder / "offsets"
        entries = decode(path.read_bytes()) if path.exists() else []
        return [json.loads(value) for key, value in entries if json.loads(key)[0] == f"{self._name}-source"]

    def _write(self, statements):
        self._source.run(*statements)
        self._original.note(self._source.rows("t"))

    def _catch_up(self, partitions):
        """Writes empty rows until they have come through so many partitions."""
        reached = set()
        while len(reached) < partitions and "source" not in self._failures:
            rows = dict(self._history.insert({}) for _ in range(2 * partitions))
            self._sentinels.update(rows)
            self._write(rows.values())
            self._wait("source", lambda rows=rows: self._consume() or rows.keys() <= self._arrived.keys())
            reached.update(self._arrived.get(id) for id in rows)

    def _consume(self):
        for record in self._consumer.consume(10_000, 0):
            if record.error():
                raise KafkaException(record.error())
            id = _id(self._case.converter, record.key()) if record.key() else None
            if record.topic() == self._topic:
                self._arrived[id] = record.partition()
                self._ends[record.partition()] = record.offset() + 1
            else:
                said = {name.removeprefix("__connect.errors."): value for name, value in record.headers()}
                self._letters.append((said["connector.name"].decode(), id, said["exception.message"].decode()))

    def _has_committed(self, sink):
        offsets = self._servers.rest.ok("GET", f"{self._path(sink)}/offsets")["offsets"]
        reached = {each["partition"]["kafka_partition"]: each["offset"]["kafka_offset"] for each in offsets}
        return all(reached.get(partition, 0) >= end for partition, end in self._ends.items())

    def _wait(self, connector, is_done):
        def has_ended():
            if connector in self._failures or is_done():
                return True
            status = self._servers.rest.get(f"{self._path(connector)}/status").json()
            for job in (status.get("connector", {}), *status.get("tasks", [])):
                if job.get("state") == "FAILED":
                    self._failures[connector] = re.split(r'  File ".*\n(?:    .*\n)*', job["trace"])[-1].strip()
            return connector in self._failures

        try:
            eventually(has_ended, "it has caught up or failed", pause=0.1)
        except AssertionError as error:
            self._failures[connector] = f"{self._name}: {error}"
