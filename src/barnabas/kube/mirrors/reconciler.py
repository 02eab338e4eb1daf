"""Keeps mirror links as their resources say."""

import hashlib
from typing import ClassVar, Final, TypeAlias

import msgspec
from msgspec.structs import replace

from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.kube.entities import clusters
from barnabas.kube.entities.connections import credentials_of
from barnabas.kube.entities.secrets import Secrets
from barnabas.kube.mirrors.spec import MIRROR_LINK, MirrorSpec, MirrorStatus
from barnabas.kube.mirrors.steps import next_step, settings_of
from barnabas.kube.runtime.kinds import NotReady, Outcome, Refused, Resource
from barnabas.kube.runtime.reconciler import Reconciler
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.events import Notice
from barnabas.operations.mirror import ending
from barnabas.operations.mirror.links import LinkSettings, Source, change_link, create_link, delete_link
from barnabas.operations.mirror.status import LinkStatus, list_links
from barnabas.operations.wording import listed

Mirror: TypeAlias = Resource[MirrorSpec, MirrorStatus]
_PROMOTION_SECONDS: Final = 15


class MirrorLinks(Reconciler[MirrorSpec, MirrorStatus]):
    kind = MIRROR_LINK
    watches = (clusters.watch_for(MIRROR_LINK),)
    permissions = clusters.PERMISSIONS
    interval = 30
    cleanup_spec: ClassVar = {"source": {"bootstrapServers": "unused"}, "schemas": True}

    async def reconcile(self, resource: Mirror) -> Outcome[MirrorStatus]:
        rights = clusters.rights_for(self.context, resource)
        if rights.is_guest:
            raise rights.refusal("have mirror links, which can bring any topic and any ACL")
        if resource.status.cluster not in (None, str(rights.cluster)):
            raise Refused("NotSupported", f"the link is in the Kafka {resource.status.cluster}, and cannot move")
        resource = await self.context.save_status(resource, replace(resource.status, cluster=str(rights.cluster)))
        try:
            async with clusters.admin_of(self.context, rights.cluster, f"link {resource.name}") as admin:
                resource = await self._step(admin.cluster, resource)
                return _outcome(resource.status, await _link(admin.cluster, resource))
        except InvalidInput as error:
            raise Refused("InvalidSpec", str(error)) from error
        except ending.NotReady as error:
            return Outcome(None, False, "Promoting", str(error), again_after=5)
        except (OperationError, ClientError) as error:
            raise NotReady("KafkaError", str(error)) from error

    def needs_cleanup(self, resource: Mirror) -> bool:
        return True

    async def clean_up(self, resource: Mirror) -> None:
        rights = clusters.remaining_rights(self.context, resource.status.cluster, resource.namespace)
        if rights is None or rights.is_guest:
            return
        async with clusters.admin_of(self.context, rights.cluster, f"link {resource.name}") as admin:
            link = await _link(admin.cluster, resource)
            if link and link.copies:
                await self.context.event(resource, "Kept", "the link stays, because it still has copies", warning=True)
            elif link:
                await delete_link(admin.cluster, resource.name)

    async def _step(self, cluster: Cluster, mirror: Mirror) -> Mirror:
        link = await _link(cluster, mirror)
        step = next_step(mirror.spec, mirror.status, link)
        if step == "fail over" and link:
            risks = listed(list(ending.risks(link))) or "nothing that is known"
            await self.context.event(mirror, "FailingOver", f"may be lost: {risks}", warning=True)
            await ending.fail_over(cluster, mirror.name)
        if step == "change":
            await change_link(cluster, mirror.name, settings_of(mirror.spec))
        if step not in ("fail over", "rest"):
            mirror = await self._keep_source(cluster, mirror, link)
        if step == "change" and mirror.spec.state == "promoted":
            raise ending.NotReady(["the link's settings have just changed"])
        if step == "promote":
            said: list[object] = []
            login = await credentials_of(mirror.spec.source, Secrets(self.context, mirror))
            async with Cluster(mirror.spec.source.bootstrap_servers, **login.security()) as source:
                ended = await ending.promote(
                    cluster, mirror.name, wait=_PROMOTION_SECONDS, source=source, report=said.append
                )
            for notice in (each for each in said if isinstance(each, Notice) and each.is_warning):
                await self.context.event(mirror, "NotChecked", notice.text, warning=True)
            if count := sum(ended.left_behind.values()):
                text = f"the source got {count} more records during the promotion, which were not copied"
                await self.context.event(mirror, "LeftBehind", text, warning=True)
        return mirror

    async def _keep_source(self, cluster: Cluster, mirror: Mirror, link: LinkStatus | None) -> Mirror:
        """Create the link, or give it new credentials."""
        secrets, wanted = Secrets(self.context, mirror), mirror.spec.source
        source = Source(wanted.bootstrap_servers, (await credentials_of(wanted, secrets)).security())
        version = hashlib.sha256(msgspec.json.encode([wanted, sorted(secrets.versions)])).hexdigest()[:16]
        if link is None:
            await create_link(cluster, mirror.name, source, settings_of(mirror.spec))
        elif (link.bootstrap, mirror.status.source_version) != (source.bootstrap, version):
            await change_link(cluster, mirror.name, LinkSettings(), source)
        return await self.context.save_status(mirror, replace(mirror.status, source_version=version))


async def _link(cluster: Cluster, mirror: Mirror) -> LinkStatus | None:
    return next(iter(await list_links(cluster, mirror.name)), None)


def _outcome(status: MirrorStatus, link: LinkStatus | None) -> Outcome[MirrorStatus]:
    if link is None:
        return Outcome(status) if status.state == "ended" else Outcome(status, False, "InProgress", again_after=2)
    status = replace(status, state=link.state, topics=len(link.topics), source_cluster_id=link.source_cluster_id)
    if stops := [f"{topic.name}-{index}: {stop}" for topic in link.topics for index, stop in topic.stopped]:
        return Outcome(status, False, "Stopped", f"{listed(stops)}; see `barnabas mirror recover`")
    if link.state == "ending":
        return Outcome(status, False, "InProgress", "the topics are becoming writable", again_after=2)
    if link.state == "copying" and (troubles := list(link.troubles())):
        return Outcome(status, False, "NotCopying", listed(troubles), again_after=5)
    return Outcome(status)
