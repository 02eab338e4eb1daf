"""A cluster and a worker in memory, beside the real registry's core. The caller dies after `limit` writes."""

from types import SimpleNamespace as Fields

from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.connect.declared import Workers
from barnabas.operations.declared import observing, topics, users
from barnabas.operations.declared.connector_plans import DIGEST
from barnabas.operations.declared.platform import Platform
from barnabas.operations.declared.user_plans import MECHANISM
from barnabas.operations.schemas.subjects import own_level
from barnabas.protocol.errors import ErrorCode
from barnabas.service.masking import MASK
from tests.support.registry.memory_registry import MemoryConnections


class Killed(Exception):
    pass


class Model(MemoryConnections):
    cluster = None

    def __init__(self, monkeypatch):
        super().__init__(monkeypatch)
        self.partitions, self.configs, self.passwords, self.acls, self.quotas = {}, {}, {}, {}, {}
        self.connectors, self.states = {}, {}
        self.writes, self.limit = 0, None
        self.platform = Platform(self, {}, SchemaRegistry("http://registry.invalid"), Workers("http://worker.invalid"))
        self.platform.connect.ask = self._ask_worker
        monkeypatch.setattr(observing, "can_log_in", self._can_log_in)
        monkeypatch.setattr(topics, "list_links", self._links)
        monkeypatch.setattr(users, "for_each", _in_turn)

    async def contents(self):
        registry, schemas = self.platform.registry, {}
        for name in await registry.subjects():
            schemas[name, "level"] = await own_level(registry, name)
            for entry, number in enumerate(await registry.versions(name)):
                schemas[name, entry] = (await registry.version(name, number)).schema.text
        connectors = {name: config | {DIGEST: ""} for name, config in self.connectors.items()}
        parts = self.partitions, self.configs, self.passwords, self.acls, self.quotas, connectors, self.states, schemas
        return {(index, key): value for index, part in enumerate(parts) for key, value in part.items()}

    def _count(self):
        if self.writes == self.limit:
            raise Killed
        self.writes += 1

    def _write(self, table, key, value):
        self._count()
        if value is None:
            del table[key]
        else:
            table[key] = value

    def _alter(self, table, changes, validate_only):
        for name, values in () if validate_only else changes.items():
            for key, value in values.items():
                self._write(table, (name, key), value)
        return dict.fromkeys(changes)

    async def _answer(self, node, method, target, body, deadline):
        if method in ("PUT", "DELETE") or (
            method == "POST" and target.startswith("subjects") and "/versions" in target
        ):
            self._count()
        return await super()._answer(node, method, target, body, deadline)

    async def _links(self, cluster):
        return []

    async def _can_log_in(self, platform, user, mechanism, password):
        return self.passwords[user, mechanism] == password if mechanism == MECHANISM else None

    async def _ask_worker(self, method, *path, body=None, **query):
        match method, *path:
            case "GET", "connectors":
                return {name: self._connector(name) for name in self.connectors}
            case "GET", "connectors", name, "topics":
                return {name: {"topics": []}}
            case _, "connector-plugins", *_:
                return {"configs": []} if body else []
            case "POST", "connectors":
                self._write(self.connectors, name := body["name"], body["config"])
                self.states[name] = body["initial_state"]
            case "PUT", "connectors", name, "config":
                self._write(self.connectors, name, body)
                self.states.setdefault(name, "RUNNING")
            case "PUT", "connectors", name, action:
                self._write(self.states, name, {"pause": "PAUSED", "stop": "STOPPED", "resume": "RUNNING"}[action])
            case "DELETE", "connectors", name:
                self._write(self.connectors, name, None)
                del self.states[name]
                return None
        return self._connector(name)["info"]

    def _connector(self, name):
        config = {key: MASK if key in ("password", "pin") else value for key, value in self.connectors[name].items()}
        status = {"type": "sink", "connector": {"state": self.states[name], "worker_id": "w"}, "tasks": []}
        return {"info": {"config": config}, "status": status}

    async def describe_cluster(self):
        return Fields(brokers=[Fields(node=Fields(id=1))])

    async def list_topics(self):
        return [Fields(name=name) for name in self.partitions]

    async def describe_topics(self, names):
        return {
            name: Fields(topic_id=name, partitions=dict.fromkeys(range(self.partitions[name]), Fields(replicas=[1])))
            if name in self.partitions
            else BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, name)
            for name in names
        }

    async def describe_configs(self, kind, names):
        own = _nested(self.configs) if kind == TOPIC else {}
        return {name: [Fields(name=k, value=v, source="topic") for k, v in own.get(name, {}).items()] for name in names}

    async def create_topics(self, new, validate_only):
        for topic in () if validate_only else new:
            self._write(self.partitions, topic.name, topic.partitions)
            self.configs |= {(topic.name, key): value for key, value in topic.configs.items()}
        return {topic.name: Fields(topic_id=topic.name) for topic in new}

    async def create_partitions(self, totals, validate_only=False):
        if validate_only:
            return dict.fromkeys(totals)
        return {name: self._write(self.partitions, name, total) for name, total in totals.items()}

    async def delete_topics(self, names):
        for name in names:
            self._write(self.partitions, name, None)
            self.configs = {key: value for key, value in self.configs.items() if key[0] != name}
        return dict.fromkeys(names)

    async def alter_configs(self, kind, changes, validate_only=False):
        return self._alter(self.configs, changes, validate_only)

    async def describe_quotas(self):
        return _nested(self.quotas)

    async def alter_quotas(self, changes, validate_only=False):
        return self._alter(self.quotas, changes, validate_only)

    async def describe_users(self):
        return _nested(dict.fromkeys(self.passwords, 4096))

    async def set_password(self, user, password, mechanism, iterations):
        self._write(self.passwords, (user, mechanism), password)

    async def remove_password(self, user, mechanism):
        self._write(self.passwords, (user, mechanism), None)

    async def describe_acls(self):
        return list(self.acls)

    async def create_acls(self, acls):
        return {acl: self._write(self.acls, acl, True) for acl in acls}

    async def delete_acls(self, wanted):
        for acl in list(filter(wanted.finds, self.acls)):
            self._write(self.acls, acl, None)


async def _in_turn(names, ask):
    """Trio starts tasks in a random order, in which a limit would not always hit the same write."""
    return {name: await ask(name) for name in names}


def _nested(table):
    found = {}
    for (name, key), value in table.items():
        found.setdefault(name, {})[key] = value
    return found
