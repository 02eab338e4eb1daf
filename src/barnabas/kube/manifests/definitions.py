"""The CustomResourceDefinition of a kind."""

from typing import Any, Final, Literal

from barnabas.kube.api.objects import GROUP, VERSION, Object
from barnabas.kube.manifests.schemas import schema_of
from barnabas.kube.runtime.kinds import Column, Kind, Status

_READY: Final = '.status.conditions[?(@.type=="Ready")]'
_COLUMNS: Final = (
    Column("Ready", f"{_READY}.status"),
    Column("Reason", f"{_READY}.reason"),
    Column("Age", ".metadata.creationTimestamp", "date"),
)


class _Condition(Status, frozen=True):
    type: str
    status: Literal["True", "False", "Unknown"]
    reason: str = ""
    message: str = ""
    last_transition_time: str = ""
    observed_generation: int = 0


class _Shared(Status, frozen=True):
    conditions: tuple[_Condition, ...] = ()
    observed_generation: int = 0


def definition(kind: Kind[Any, Any]) -> Object:
    names = {"kind": kind.name, "plural": kind.type.plural, "singular": kind.name.lower(), "categories": ["barnabas"]}
    columns = [{"name": each.name, "type": each.type, "jsonPath": each.path} for each in (*kind.columns, *_COLUMNS)]
    wide = {"name": "Message", "type": "string", "jsonPath": f"{_READY}.message", "priority": 1}
    scale = {
        "specReplicasPath": ".spec.replicas",
        "statusReplicasPath": ".status.replicas",
        "labelSelectorPath": ".status.labelSelector",
    }
    version = {
        "name": VERSION,
        "served": True,
        "storage": True,
        "subresources": {"status": {}, **({"scale": scale} if kind.scalable else {})},
        "additionalPrinterColumns": [*columns, wide],
        "schema": {"openAPIV3Schema": _schema(kind)},
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.type.plural}.{GROUP}"},
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": names | ({"shortNames": list(kind.short_names)} if kind.short_names else {}),
            "versions": [version],
        },
    }


def _schema(kind: Kind[Any, Any]) -> Object:
    spec, status = schema_of(kind.spec), schema_of(kind.status)
    status["properties"] |= schema_of(_Shared)["properties"]
    schema: Object = {"type": "object", "properties": {"spec": spec, "status": status}}
    if "description" in spec:
        schema["description"] = spec["description"]
    if "required" in spec:
        schema["required"] = ["spec"]
    return schema
