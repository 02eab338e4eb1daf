"""Keeps topics as their resources say."""

from typing import TypeAlias

from msgspec.structs import replace

from barnabas.client.errors import BrokerError
from barnabas.kube.api.objects import GROUP, Key, Object, key_of
from barnabas.kube.entities import clusters
from barnabas.kube.entities.batches import Batches, outcome_of
from barnabas.kube.entities.claims import Claims
from barnabas.kube.entities.rights import Rights
from barnabas.kube.entities.settings import texts_of
from barnabas.kube.runtime.kinds import Outcome, Resource
from barnabas.kube.runtime.reconciler import Context, Reconciler, Watch
from barnabas.kube.topics.spec import TOPIC, TopicSpec, TopicStatus
from barnabas.kube.topics.takeover import KeptTopic, plan_kept_topics
from barnabas.operations.declared.topic_plans import WantedTopic, reason_undeclarable
from barnabas.operations.declared.topics import apply_topics
from barnabas.protocol.errors import ErrorCode

Topic: TypeAlias = Resource[TopicSpec, TopicStatus]


def _claim(item: Object) -> tuple[str | None, str | None]:
    status = item.get("status") or {}
    return status.get("cluster"), status.get("topicName")


def _name(item: Object) -> str:
    return (item.get("spec") or {}).get("topicName") or key_of(item).name


def _rivals(context: Context, item: Object) -> list[Key]:
    return [key_of(each) for each in context.indexed(TOPIC, _name, _name(item)) if key_of(each) != key_of(item)]


def _is_managed(topic: Topic) -> bool:
    return all(topic.annotations.get(f"{group}/managed") != "false" for group in (GROUP, "strimzi.io"))


class Topics(Reconciler[TopicSpec, TopicStatus]):
    kind = TOPIC
    watches = (clusters.watch_for(TOPIC), Watch(TOPIC.type, _rivals))
    permissions = clusters.PERMISSIONS

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._claims = Claims(context, TOPIC, _claim, Rights.check_topic)
        self._batches = Batches(context, TOPIC, plan_kept_topics, apply_topics)

    async def reconcile(self, resource: Topic) -> Outcome[TopicStatus]:
        if not _is_managed(resource):
            return Outcome(TopicStatus(), reason="Unmanaged")
        spec, name = resource.spec, _name(resource.raw)
        rights = clusters.rights_for(self.context, resource)
        resource = await self._claims.take(resource, rights, name, topic_name=name)
        if is_takeover := resource.status.topic_id is None:
            self._batches.forget(rights.cluster, name)
        wanted = KeptTopic(name, spec.partitions, spec.replicas, texts_of(spec.config), is_takeover)
        [(plan, result)] = responses = await self._batches.keep(rights.cluster, resource.key, [wanted])
        if is_takeover and result.refusals:
            return await outcome_of(self.context, resource, resource.status, responses)
        topic_id = plan.real.topic_id if plan.real else result.topic_id or resource.status.topic_id
        if resource.status.topic_id not in (None, topic_id):
            text = f"the topic {name} was deleted in Kafka, and the new one lacks its records"
            await self.context.event(resource, "Replaced", text, warning=True)
        return await outcome_of(self.context, resource, replace(resource.status, topic_id=topic_id), responses)

    def needs_cleanup(self, resource: Topic) -> bool:
        return resource.spec.deletion_policy == "Delete" and _is_managed(resource)

    async def clean_up(self, resource: Topic) -> None:
        name = resource.status.topic_name or ""
        rights = clusters.remaining_rights(self.context, resource.status.cluster, resource.namespace)
        if not rights or reason_undeclarable(WantedTopic(name)) or not await self._claims.owns(resource, rights, name):
            return
        async with clusters.admin_of(self.context, rights.cluster) as admin:
            found = (await admin.describe_topics([name]))[name]
            if not isinstance(found, BrokerError) and resource.status.topic_id != found.topic_id:
                why = "is another topic by now" if resource.status.topic_id else "was never taken over"
                await self.context.event(resource, "Kept", f"{name} {why}, and stays", warning=True)
                return
            error = (await admin.delete_topics([name]))[name]
        if error is not None and error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise error
