"""Plans statements and runs their queries without a broker. Rows go in and come out as Python values."""

from collections import defaultdict

from barnabas.sql.catalog import Catalog, Change, decode_change, encode_change
from barnabas.sql.dialect import DIALECT, DIALECTS
from barnabas.sql.execution import build, build_push, codecs_of, pull_rows
from barnabas.sql.language.parser import parse
from barnabas.sql.language.scripts import split
from barnabas.sql.planning import Facts, NewRow, Topic, plan
from barnabas.streams import App, Windowed
from barnabas.streams.policies import DeadLetterTopic
from barnabas.streams.serdes import BYTES
from barnabas.streams.state import KeyValueStore, SessionStore
from barnabas.streams.state.ordered import Span


class Session:
    """As on a server, a failure stops a query in the standard dialect. With `skips`, it goes on in both."""

    def __init__(self, script="", *, dialect="standard", skips=False, **facts):
        self.dialect = dialect
        self._skips = skips
        self.catalog = Catalog()
        self.topics = {}
        self.drivers = {}
        self._facts = facts
        self._number = 0
        self._reads = {}
        self._written = defaultdict(list)
        self.run(script)

    def plan(self, text):
        given = self._facts.get("properties", {})
        facts = {"assumes_topics": True, **self._facts, "properties": {DIALECT: self.dialect, **given}}
        facts["defaulted"] = frozenset({*facts.get("defaulted", ()), *({DIALECT} - given.keys())})
        return plan(parse(text), self.catalog, Facts(topics=self.topics, number=self._number, **facts))

    def run(self, script):
        outcome = None
        for piece in split(script):
            outcome = self.plan(piece)
            if isinstance(outcome, Change):
                self.apply(decode_change(encode_change(outcome)))
            elif isinstance(outcome, NewRow):
                self.send(outcome.target.name, outcome.key, outcome.value, outcome.timestamp or 0)
        return outcome

    def apply(self, change):
        self.catalog = self.catalog.apply(change)
        self._number += 1
        if topic := change.create_topic:
            self.topics[topic.name] = Topic(topic.partitions)
        for id in change.terminated:
            del self.drivers[id]
        if change.query:
            app = self._app(change.query)
            build(change.query, app)
            self._start(change.query, app)

    def _app(self, query):
        policy = "stop" if query.dialect.stops_at_failures and not self._skips else "skip"
        untimely = DeadLetterTopic() if query.dialect.stops_at_failures else "skip"
        return App(
            query.id, on_error=policy, on_undecodable=policy, on_null=policy, on_late=untimely, on_future=untimely
        )

    def _codecs(self, source):
        query = self.catalog.own_query(source.name)
        return codecs_of(source, dialect=query.dialect if query else DIALECTS[self.dialect])

    def _start(self, query, app):
        """A replaced query's stores get the bytes of the old ones, as from their changelogs."""
        before, driver = self.drivers.get(query.id), app.test()
        for name in app.topology().stores if before else ():
            rows, store = before.store(name)._backend, driver.store(name)
            store._backend.write(rows.scan(Span(b"", None), 10_000), rows.checkpoint)
            store.aborted()
        self.drivers[query.id] = driver
        self._reads[query.id] = query

    def push(self, text):
        """Starts a push query. Returns the list to which its rows come, each with whether it is a deletion."""
        query, rows = self.plan(text), []
        app = self._app(query.plan)
        build_push(query, app, lambda new, deleted: rows.extend(zip(map(tuple, new), deleted, strict=True)))
        self._number += 1
        self._start(query.plan, app)
        return rows

    def send(self, name, key, value, timestamp=0, headers=()):
        """A key of one column may be bare."""
        source = self.catalog.sources[name]
        key = key if key is None or isinstance(key, tuple | Windowed) else (key,)
        key, value = (
            item if item is None or isinstance(item, bytes) else serde.encode(item)
            for serde, item in zip(self._codecs(source), (key, value), strict=True)
        )
        self._append(source.topic, key, value, timestamp, headers)

    def _append(self, topic, key, value, timestamp, headers):
        self._written[topic].append((key, value, timestamp))
        for id, driver in self.drivers.items():
            query = self._reads[id]
            if any(source.topic == topic for source in query.sources):
                driver.send(topic, value, key=key, timestamp=timestamp, headers=headers)
                for record in driver.read(query.target.topic, key=BYTES, value=BYTES) if query.target else ():
                    self._append(record.topic, record.key, record.value, record.timestamp, record.headers)

    def records(self, name):
        """The key, the value and the timestamp of all that a source's topic has got."""
        source = self.catalog.sources[name]
        of_keys, of_values = self._codecs(source)
        return [
            (_decoded(of_keys, key), _decoded(of_values, value), timestamp)
            for key, value, timestamp in self._written[source.topic]
        ]

    def rows(self, name):
        """Each record as the key's columns, its window's bounds, and the value's columns or one None."""
        return [(*_flat(key), *(value or [None])) for key, value, _ in self.records(name)]

    def table(self, name):
        """The rows that are left after all updates."""
        latest = {repr(key): (_flat(key), value) for key, value, _ in self.records(name)}  # a struct has no hash
        return [(*key, *value) for key, value in latest.values() if value is not None]

    def pull(self, text):
        """Reads only the entries that the plan asks for."""
        query = self.plan(text)
        store = self.drivers[query.query_id].store(query.store)
        since, until = query.since or 0, 1 << 60 if query.until is None else query.until
        if isinstance(store, KeyValueStore):
            entries = list(store.range())
        elif isinstance(store, SessionStore):
            found = store.between(since)
            entries = [(Windowed(key, start, end), value, end) for key, start, end, value in found if start <= until]
        else:
            size, found = query.source.window.size_ms, store.between(since, until)
            entries = [(Windowed(key, start, start + size), value, time) for key, start, value, time in found]
        if query.keys is not None:
            entries = [entry for entry in entries if getattr(entry[0], "key", entry[0]) in query.keys]
        columns = ([entry[part] for entry in entries] for part in range(3))
        return [tuple(row) for row in pull_rows(query)(*columns)]


def _decoded(serde, data):
    return None if data is None else serde.decode(data)


def _flat(key):
    return (*key.key, key.start, key.end) if isinstance(key, Windowed) else key or ()
