"""The operator's roles, from what its reconcilers declare."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, TypeAlias

from barnabas.kube.api.objects import EVENT, GROUP, LEASE, OPERATOR, Object, ObjectType
from barnabas.kube.runtime.reconciler import Reconciler, watched_types

Grants: TypeAlias = Mapping[ObjectType, set[str]]

_RBAC: Final = "rbac.authorization.k8s.io"


def grants(reconcilers: Sequence[type[Reconciler[Any, Any]]]) -> Grants:
    verbs: defaultdict[ObjectType, set[str]] = defaultdict(set, _for_finalizers(reconcilers))
    verbs[EVENT].add("create")
    for type in watched_types(reconcilers):
        verbs[type] |= {"list", "watch"}
        if type.group == GROUP:
            verbs[type].add("get")
            verbs[replace(type, plural=f"{type.plural}/status")].add("update")
    for reconciler in reconcilers:
        for type, used in reconciler.permissions.items():
            verbs[type].update(used)
    return dict(verbs)


def roles(reconcilers: Sequence[type[Reconciler[Any, Any]]], namespace: str, watched: Sequence[str]) -> list[Object]:
    """The roles and their bindings, for an operator in `namespace`."""
    leases = {"apiGroups": [LEASE.group], "resources": [LEASE.plural]}
    # Kubernetes cannot limit `create` to a name.
    election = [leases | {"verbs": ["create"]}, leases | {"resourceNames": [OPERATOR], "verbs": ["get", "update"]}]
    objects = _bound(f"{OPERATOR}-lease", namespace, election, namespace)
    everywhere = grants(reconcilers)
    if watched:
        local = {type: verbs for type, verbs in everywhere.items() if type.namespaced}
        for each in dict.fromkeys(watched):
            objects += _bound(OPERATOR, each, _rules(local), namespace)
        # A deleted namespace loses its roles at once. Finalizers must still come off, or it would stay for ever.
        everywhere = {type: everywhere[type] for type in everywhere if type not in local} | _for_finalizers(reconcilers)
    name = OPERATOR if namespace == OPERATOR else f"{OPERATOR}-{namespace}"
    return objects + _bound(name, None, _rules(everywhere), namespace)


def _for_finalizers(reconcilers: Sequence[type[Reconciler[Any, Any]]]) -> dict[ObjectType, set[str]]:
    cleaning = [each for each in reconcilers if each.needs_cleanup is not Reconciler.needs_cleanup]
    return {each.kind.type: {"get", "list", "watch", "patch"} for each in cleaning}


def _rules(grants: Grants) -> list[Object]:
    plurals = defaultdict(list)
    for type, verbs in grants.items():
        plurals[type.group, tuple(sorted(verbs))].append(type.plural)
    return [
        {"apiGroups": [group], "resources": sorted(names), "verbs": list(verbs)}
        for (group, verbs), names in sorted(plurals.items())
    ]


def _bound(name: str, namespace: str | None, rules: Sequence[Object], home: str) -> list[Object]:
    kind = "Role" if namespace else "ClusterRole"
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return [
        {"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": metadata, "rules": rules},
        {
            "apiVersion": f"{_RBAC}/v1",
            "kind": f"{kind}Binding",
            "metadata": metadata,
            "roleRef": {"apiGroup": _RBAC, "kind": kind, "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": OPERATOR, "namespace": home}],
        },
    ]
