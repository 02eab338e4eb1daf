"""A node's volumes and their claims. Pure."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from barnabas.kube.api.difference import quantity
from barnabas.kube.api.objects import Object
from barnabas.kube.cluster import names
from barnabas.kube.cluster.members import Member
from barnabas.kube.cluster.record import Layout
from barnabas.kube.cluster.spec import Disk, Storage

_EPHEMERAL_SIZE: Final = "1Gi"


def disks(storage: Storage) -> dict[str, Disk]:
    """By name. An ephemeral volume is a claim that goes with its node: an emptyDir would lose a vote at each roll."""
    named = [(f"data-{each.id}", each) for each in sorted(storage.volumes, key=lambda each: each.id or 0)]
    found: dict[str, Disk] = {}
    for name, each in named if storage.type == "jbod" else [("data", storage)]:
        size = each.size or each.size_limit or _EPHEMERAL_SIZE
        found[name] = replace(each, size=size, delete_claim=True) if each.type == "ephemeral" else each
    return found


def metadata_disk(storage: Storage) -> str:
    found = disks(storage)
    return next((name for name, each in found.items() if each.kraft_metadata), next(iter(found)))


def mount_path(disk: str) -> str:
    return f"/var/lib/kafka/{disk}"


def claims(layout: Layout, member: Member) -> Iterator[Object]:
    template = layout.template(member).persistent_volume_claim
    for name, disk in disks(layout.record.pools[member.pool].storage).items():
        metadata = layout.metadata(f"{name}-{layout.pod_name(member)}", member, template)
        roles = " ".join(sorted(member.roles | member.retired))
        metadata["annotations"] |= {
            names.CLUSTER_ID: layout.record.cluster_id,
            names.ROLES: roles,
            names.NAMESPACE: layout.namespace,
        }
        if not disk.delete_claim:
            del metadata["ownerReferences"]
        spec: Object = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": disk.size}}}
        if disk.storage_class is not None:
            spec["storageClassName"] = disk.storage_class
        if disk.selector:
            spec["selector"] = {"matchLabels": disk.selector}
        yield {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def size_of(claim: Object) -> str:
    return str(claim["spec"]["resources"]["requests"]["storage"])


def grows(live: Object, wanted: Object) -> bool:
    return (quantity(size_of(wanted)) or 0) > (quantity(size_of(live)) or 0)


def with_spec_of(live: Object, wanted: Object) -> Object:
    """The wanted claim with only its metadata changed."""
    fields = ("accessModes", "resources", "storageClassName", "selector")
    return {**wanted, "spec": {name: live["spec"][name] for name in fields if name in live["spec"]}}


def differences(live: Object, wanted: Object) -> Iterator[str]:
    name = live["metadata"]["name"]
    if grows(wanted, live):
        yield f"the claim {name} keeps its {size_of(live)}, because a volume cannot shrink"
    for field in ("storageClassName", "selector"):
        if field in wanted["spec"] and wanted["spec"][field] != live["spec"].get(field):
            yield f"the claim {name} keeps its {field}, because only a new claim can have another"
    has = live.get("status", {}).get("capacity", {}).get("storage")
    if has and (quantity(has) or 0) < (quantity(size_of(live)) or 0):
        yield f"the claim {name} is still growing from {has} to {size_of(live)}"
