"""A node's pod and ConfigMap, the disruption budget, and what a live pod tells the core. Pure."""

import hashlib
from collections.abc import Iterable
from typing import Any, Final

import msgspec

from barnabas.kube.api.objects import GROUP, Object, annotations_of, labels_of, seconds_of
from barnabas.kube.cluster import names, settings, template, volumes
from barnabas.kube.cluster.facts import Pod
from barnabas.kube.cluster.listeners import Addresses
from barnabas.kube.cluster.members import BROKER, CONTROLLER, Member
from barnabas.kube.cluster.record import Layout
from barnabas.kube.cluster.spec import Probe

_SETTINGS_PATH: Final = "/etc/barnabas/settings"
_FILE: Final = "server.properties"
_BY_HAND: Final = (f"{GROUP}/manual-rolling-update", "strimzi.io/manual-rolling-update")
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_OVERDUE_SECONDS: Final = 60
_RESIZE_SECONDS: Final = 300
"""A file system that has not grown after this long grows only when it is mounted again."""


def needs_machine(layout: Layout, member: Member) -> bool:
    """Whether the node's settings depend on where its pod runs."""
    nodes = layout.nodes
    return BROKER in member.roles and bool(nodes.rack_label or any(each.type == "nodeport" for each in nodes.listeners))


def config_map(addresses: Addresses, member: Member) -> Object:
    layout = addresses.layout
    text = settings.as_file(settings.fixed(addresses, member) | settings.at_start(layout, member))
    metadata = layout.metadata(layout.pod_name(member), member)
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {_FILE: text}}


def pod(addresses: Addresses, member: Member) -> Object:
    """The founder's first pod only formats. All other pods give an empty disk no vote."""
    layout = addresses.layout
    name, labels = layout.pod_name(member), layout.labels(member)
    # The affinity rules of a manifest from Strimzi select these.
    labels |= {
        "strimzi.io/cluster": layout.name,
        "strimzi.io/name": f"{layout.name}-kafka",
        "strimzi.io/pool-name": member.pool,
    }
    labels |= {f"strimzi.io/{role}-role": str(role in member.roles).lower() for role in (BROKER, CONTROLLER)}
    keys: Object = {"secret": {"secretName": name}}
    if needs_machine(layout, member):
        # The volume waits for the ConfigMap, so the node starts with the certificate that names its machine.
        keys = {"projected": {"sources": [{"configMap": {"name": name}}, {"secret": {"name": name}}]}}
    mounted = [
        {"name": "settings", "configMap": {"name": name}},
        {"name": "keys", **keys},
        *(
            {"name": disk, "persistentVolumeClaim": {"claimName": f"{disk}-{name}"}}
            for disk in volumes.disks(layout.record.pools[member.pool].storage)
        ),
    ]
    founds = layout.record.founder == member.id
    vote = "--standalone" if founds else "--no-initial-controllers"
    formatter = _container(layout, member, "format", ["format", "--ignore-formatted", vote])
    if founds:
        made = template.pod(labels, [formatter], mounted, layout.template(member).pod)
        made["spec"]["restartPolicy"] = "OnFailure"
    else:
        labels |= {names.role_label(role): "true" for role in member.roles}
        made = template.pod(labels, [_server(layout, member)], mounted, layout.template(member).pod)
        made["spec"] |= {"initContainers": [formatter], "hostname": name, "subdomain": names.nodes_service(layout.name)}
    if "topologySpreadConstraints" not in made["spec"]:
        made["spec"]["topologySpreadConstraints"] = _spread(layout, member)
        made["spec"]["affinity"] = _apart(layout, member) | made["spec"].get("affinity", {})
    if layout.nodes.template.service_account:
        made["spec"].setdefault("serviceAccountName", names.account(layout.name))
    if BROKER in member.roles and (variable := layout.nodes.rack_variable):
        made["spec"]["containers"][0]["env"].append({"name": "BARNABAS_BROKER_RACK", "value": f"$({variable})"})
    label = layout.nodes.rack_label
    placed = [
        label and {"topologyKey": label},
        *(each.configuration.preferred_node_port_address_type for each in layout.nodes.listeners),
    ]
    form = [
        made,
        settings.fixed(Addresses(layout, addresses.services, {}), member),
        needs_machine(layout, member) and placed,
    ]
    revision = hashlib.sha256(msgspec.json.encode(form, order="deterministic")).hexdigest()[:16]
    made["metadata"]["annotations"][names.REVISION] = revision
    if BROKER in member.roles:  # after the revision, so that a newer operator restarts no broker for these
        host = {"name": "BARNABAS_HOST_ID", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
        made["spec"]["containers"][0]["env"].insert(0, host)
        if label:
            made["spec"]["affinity"] = _needing(label, made["spec"].get("affinity", {}))
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": layout.metadata(name) | made["metadata"],
        "spec": made["spec"],
    }


def _container(layout: Layout, member: Member, name: str, arguments: list[str]) -> Object:
    pool = layout.record.pools[member.pool]
    own = {
        "name": name,
        "image": layout.nodes.image or layout.default_image,
        "imagePullPolicy": "IfNotPresent",  # or each crash could bring another release under the tag latest
        "command": [template.PROGRAM, *arguments, "--config", f"{_SETTINGS_PATH}/{_FILE}"],
        "resources": pool.resources or layout.nodes.resources or {},
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [
            {"name": "settings", "mountPath": _SETTINGS_PATH, "readOnly": True},
            {"name": "keys", "mountPath": settings.KEYS_PATH, "readOnly": True},
            *({"name": disk, "mountPath": volumes.mount_path(disk)} for disk in volumes.disks(pool.storage)),
        ],
    }
    return template.container(own, layout.template(member).kafka_container)


def _server(layout: Layout, member: Member) -> Object:
    return _container(layout, member, "kafka", ["server"]) | {
        "ports": [{"name": "http", "containerPort": names.HTTP_PORT}],
        "startupProbe": _probe("live", 2, 150, Probe()),
        "livenessProbe": _probe("live", 10, 6, layout.nodes.liveness_probe),
        "readinessProbe": _probe("ready", 2, 3, layout.nodes.readiness_probe),
    }


def _probe(path: str, period: int, failures: int, given: Probe) -> Object:
    timing = {"periodSeconds": period, "timeoutSeconds": 10, "failureThreshold": failures}
    return {"httpGet": {"path": f"/health/{path}", "port": names.HTTP_PORT}, **timing, **msgspec.to_builtins(given)}


def _spread(layout: Layout, member: Member) -> list[Object]:
    zone = layout.nodes.rack_label or "topology.kubernetes.io/zone"
    pool = {"matchLabels": layout.labels() | {names.POOL: member.pool}}
    return [
        {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": pool}
        for key in sorted({zone, "kubernetes.io/hostname"})
    ]


def _apart(layout: Layout, member: Member) -> Object:
    """The scheduler ignores all of `_spread` for a machine that has no zone."""
    pool = {"matchLabels": layout.labels() | {names.POOL: member.pool}}
    term = {"weight": 100, "podAffinityTerm": {"topologyKey": "kubernetes.io/hostname", "labelSelector": pool}}
    return {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}


def _needing(label: str, affinity: Object) -> Object:
    """A machine fits if any one term matches, so each gets the label. An empty term matches none, and stays so."""
    exists, nodes = {"key": label, "operator": "Exists"}, affinity.get("nodeAffinity") or {}
    terms: list[Object] = [{"matchExpressions": [exists]}]
    try:
        if required := nodes.get(_REQUIRED):
            terms = [
                x | {"matchExpressions": [*(x.get("matchExpressions") or ()), exists]} if any(x.values()) else x
                for x in required["nodeSelectorTerms"]
            ]
    except (AttributeError, KeyError, TypeError):
        return affinity  # Kubernetes refuses it in the dry run, and names the mistake
    return affinity | {"nodeAffinity": nodes | {_REQUIRED: {"nodeSelectorTerms": terms}}}


def accounts(layout: Layout) -> list[Object]:
    """The nodes' own service account, if the resource asks for one."""
    given = layout.nodes.template.service_account
    metadata = layout.metadata(names.account(layout.name), None, given)
    return [{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}] if given else []


def budget(layout: Layout) -> Object:
    """For pods that no built-in controller owns, Kubernetes takes only a whole `minAvailable`."""
    given = layout.nodes.template.pod_disruption_budget
    available = max(len(layout.record.members) - given.max_unavailable, 0)
    selector: Object = {"matchLabels": layout.labels()}
    if recovering := [str(node) for node in layout.record.recovering[: given.max_unavailable]]:
        selector["matchExpressions"] = [{"key": names.NODE_ID, "operator": "NotIn", "values": recovering}]
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": layout.metadata(f"{layout.name}-kafka", None, given),
        "spec": {"minAvailable": available, "selector": selector},
    }


def is_current(live: Object, wanted: Object) -> bool:
    return annotations_of(live).get(names.REVISION) == annotations_of(wanted)[names.REVISION]


def observed(live: Object, wanted: Object, claims: Iterable[Object], now: float, dns_seconds: int) -> Pod:
    created = live["metadata"]["creationTimestamp"]
    resizes = (_condition(claim, "FileSystemResizePending").get("lastTransitionTime") for claim in claims)
    outdated = (
        not is_current(live, wanted)
        or any(annotations_of(live).get(name) == "true" for name in _BY_HAND)
        or any(since and seconds_of(created) < seconds_of(since) < now - _RESIZE_SECONDS for since in resizes)
    )
    roles = frozenset(role for role in (BROKER, CONTROLLER) if names.role_label(role) in labels_of(live))
    unready = now - seconds_of(_condition(live, "Ready").get("lastTransitionTime") or created)
    is_new = max(unready, 0) < dns_seconds
    return Pod(live["metadata"]["uid"], state_of(live), roles, outdated, unready, _trouble(live, now), is_new)


def _condition(item: Object, type: str) -> Object:
    return next((each for each in item.get("status", {}).get("conditions") or () if each["type"] == type), {})


def state_of(live: Object) -> Any:
    status = live.get("status", {})
    if "deletionTimestamp" in live["metadata"]:
        return "stopping"
    if status.get("phase") in ("Succeeded", "Failed"):
        return status["phase"].lower()
    own = (each for each in status.get("containerStatuses") or () if each["name"] in ("kafka", "format"))
    container: Object = next(own, {})
    state = container.get("state", {})
    if container.get("name") == "format" and state.get("terminated", {}).get("exitCode") == 0:
        return "succeeded"  # an injected sidecar would keep the pod running
    if _condition(live, "Ready").get("status") == "True":
        return "ready"
    return "running" if "running" in state else "waiting"


def _trouble(live: Object, now: float) -> str:
    status, scheduled = live.get("status", {}), _condition(live, "PodScheduled")
    if deadline := live["metadata"].get("deletionTimestamp"):
        if now > seconds_of(deadline) + _OVERDUE_SECONDS and (machine := live["spec"].get("nodeName")):
            return f": its pod does not end. If {machine} is switched off, taint it node.kubernetes.io/out-of-service"
        return ": its pod is stopping"
    if scheduled.get("status") == "False":
        return f": {scheduled.get('message') or scheduled.get('reason')}"
    for each in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())):
        if reason := each.get("state", {}).get("waiting", {}).get("reason"):
            return f": {reason} in the pod {live['metadata']['name']}"
    return ""
