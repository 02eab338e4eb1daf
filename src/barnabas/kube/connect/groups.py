"""The names that make workers one group, and the KafkaConnects that share one by mistake. Pure."""

from typing import Final

from barnabas.kube.api.objects import Object, key_of

_NAMES: Final = (
    ("groupId", "group.id", "connect-cluster"),
    ("configStorageTopic", "config.storage.topic", "connect-cluster-configs"),
    ("offsetStorageTopic", "offset.storage.topic", "connect-cluster-offsets"),
    ("statusStorageTopic", "status.storage.topic", "connect-cluster-status"),
)
DEFAULTS: Final = {setting: default for _, setting, default in _NAMES}


def shared_fields(one: Object, other: Object, dns_domain: str) -> list[str]:
    """Both are in one namespace. They stay unparsed, so that a mistake in one does not stop the other."""
    specs = one.get("spec") or {}, other.get("spec") or {}
    if key_of(one) == key_of(other) or any(each.get("replicas") == 0 for each in specs):
        return []
    if not _servers(one, dns_domain) & _servers(other, dns_domain):
        return []
    return [field for field, name in names_of(one).items() if names_of(other)[field] == name]


def names_of(connect: Object) -> dict[str, str]:
    """The group and its topics, by the names of their fields."""
    spec = connect.get("spec") or {}
    return {field: str(spec.get(field) or spec.get("config", {}).get(name, default)) for field, name, default in _NAMES}


def has_workers(connect: Object) -> bool:
    return bool((connect.get("status") or {}).get("replicas"))


def precedence(connect: Object) -> tuple[bool, str, str]:
    return not has_workers(connect), connect["metadata"]["creationTimestamp"], key_of(connect).name


def _servers(connect: Object, dns_domain: str) -> set[str]:
    """All ports of a bootstrap Service lead to one cluster. Those of another host may not."""
    found = set()
    for address in (connect.get("spec") or {}).get("bootstrapServers", "").replace(" ", "").split(","):
        host = address.rpartition(":")[0].removesuffix(f".{dns_domain}").removesuffix(".svc")
        host = host.removesuffix(f".{key_of(connect).namespace}")
        found.add(host if host.partition(".")[0].endswith("-kafka-bootstrap") else address)
    return found - {""}
