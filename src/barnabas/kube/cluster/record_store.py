"""Reads and writes a cluster's record. A write fails if somebody else has written since the read."""

import dataclasses
import os
from collections.abc import Sequence
from typing import Self

from msgspec import to_builtins
from msgspec.structs import replace

from barnabas.kube.api.errors import ApiError, NotOurs
from barnabas.kube.api.objects import CONFIG_MAP, VOLUME_CLAIM, Object, annotations_of, has_labels, key_of
from barnabas.kube.cluster import adoption, names, pods, record
from barnabas.kube.cluster.acceptance import accept
from barnabas.kube.cluster.listeners import Addresses
from barnabas.kube.cluster.members import Member
from barnabas.kube.cluster.objects import is_refusal, try_pod
from barnabas.kube.cluster.record import Layout, Record
from barnabas.kube.cluster.spec import KAFKA, Kafka
from barnabas.kube.runtime.kinds import NotReady, Refused
from barnabas.kube.runtime.reconciler import Context
from barnabas.protocol.types import random_uuid, uuid_text


class RecordStore:
    def __init__(self, context: Context, layout: Layout, stored: Object | None) -> None:
        self._api = context.api
        self._stored = stored
        self.layout = layout
        self.refusal: NotReady | None = None
        """Why the record has an earlier spec than the resource."""

    @classmethod
    async def open(cls, context: Context, kafka: Kafka, pools: Sequence[Object]) -> Self:
        """Read the record, and put the resource's spec into it if that is acceptable."""
        stored = await context.api.get(CONFIG_MAP, kafka.namespace, names.record(kafka.name))
        if stored and not has_labels(stored, names.labels(kafka.name)):
            raise NotOurs(f"the ConfigMap {key_of(stored)} exists, and the operator did not make it")
        before = record.decode(stored) if stored else None
        is_running = before is not None and before.owner == kafka.uid and not adoption.corrects(kafka, before)
        if before is None or not is_running:
            claims = await context.api.list(VOLUME_CLAIM, kafka.namespace, names.labels(kafka.name))
            _check_staying(kafka, claims)
            own = await adoption.own_claims(context, kafka, pools, before, claims)
            before = _inherited(kafka, before, own)
        self = cls(
            context, Layout(*kafka.key, kafka.owner_reference, context.image, before, context.dns_domain), stored
        )
        try:
            layout = accept(self.layout, kafka, pools)
            if (layout.record.spec, layout.record.pools) != (before.spec, before.pools):
                await self._try_pods(layout)
        except NotReady as refusal:
            if not is_running:
                raise
            self.refusal = refusal
        else:
            await self.save(layout.record)
        return self

    @classmethod
    async def open_unchanged(cls, context: Context, item: Object, refusal: Refused) -> tuple[Self, Kafka]:
        """Also returns the resource with its last accepted spec. Raises the refusal if it never had one."""
        namespace, name = key_of(item)
        stored = await context.api.get(CONFIG_MAP, namespace, names.record(name))
        if stored is None or (before := record.decode(stored)).owner != item["metadata"]["uid"]:
            raise refusal
        kafka = KAFKA.parse(item | {"spec": to_builtins(before.spec)})
        self = cls(
            context, Layout(namespace, name, kafka.owner_reference, context.image, before, context.dns_domain), stored
        )
        self.refusal = refusal
        return self, kafka

    @property
    def record(self) -> Record:
        return self.layout.record

    async def save(self, new: Record) -> None:
        if new == self.record:
            return
        if self._stored is None:
            metadata = self.layout.metadata(names.record(self.layout.name))
            del metadata["ownerReferences"]
            item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": record.encode(new)}
            self._stored = await self._api.create(item)
        else:
            self._stored = await self._api.replace(self._stored | {"data": record.encode(new)})
        self.layout = dataclasses.replace(self.layout, record=new)

    async def save_member(self, node: int, member: Member | None) -> None:
        members = (member if each.id == node else each for each in self.record.members)
        await self.save(replace(self.record, members=[each for each in members if each]))

    async def _try_pods(self, layout: Layout) -> None:
        for account in pods.accounts(layout):  # Kubernetes admits no pod without it
            try:
                await self._api.apply(account)
            except (ApiError, NotOurs) as error:
                reason = "NameTaken" if isinstance(error, NotOurs) else "KubernetesError"
                raise NotReady(reason, f"template.serviceAccount: {error}") from error
        running = dataclasses.replace(layout, record=replace(layout.record, founder=None))
        for member in {each.pool: each for each in layout.record.members if each.roles}.values():
            try:
                await try_pod(self._api, pods.pod(Addresses(running, {}, {}), member))
            except ApiError as error:
                kind = Refused if error.code in (400, 422) else NotReady
                reason = "InvalidSpec" if is_refusal(error) else "KubernetesError"
                raise kind(reason, f"pool {member.pool}: {error}") from error


def _check_staying(kafka: Kafka, claims: Sequence[Object]) -> None:
    for claim in claims:
        owners = (each for each in claim["metadata"].get("ownerReferences") or () if each["kind"] == "Kafka")
        if "deletionTimestamp" in claim["metadata"] or any(each["uid"] != kafka.uid for each in owners):
            raise NotReady("Creating", f"Kubernetes is still deleting the claim {key_of(claim)}")


def _inherited(kafka: Kafka, before: Record | None, claims: Sequence[Object]) -> Record:
    """A new resource takes over the disks of an earlier one with its name. Without disks, a new cluster begins."""
    if not claims:
        return Record(uuid_text(random_uuid(os.urandom)), kafka.uid, kafka.spec)
    if before and any(annotations_of(claim).get(names.CLUSTER_ID) == before.cluster_id for claim in claims):
        return before
    return record.from_claims(claims, kafka.uid, kafka.spec)
