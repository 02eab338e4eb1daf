"""A Kafka resource as a whole: its nodes, and then its services."""

from dataclasses import replace
from typing import ClassVar

from barnabas.kube.cluster.reconciler import KafkaReconciler
from barnabas.kube.cluster.spec import Kafka, KafkaStatus
from barnabas.kube.runtime.kinds import Outcome
from barnabas.kube.services.keeper import PERMISSIONS, WATCHES, keep_services


class KafkaWithServices(KafkaReconciler):
    watches = (*KafkaReconciler.watches, *WATCHES)
    permissions: ClassVar = dict(KafkaReconciler.permissions) | {
        each: (*KafkaReconciler.permissions.get(each, ()), *verbs) for each, verbs in PERMISSIONS.items()
    }

    async def reconcile(self, resource: Kafka) -> Outcome[KafkaStatus]:
        outcome = await super().reconcile(resource)
        conditions = await keep_services(self.context, resource)
        outcome = replace(outcome, conditions=[*outcome.conditions, *conditions])
        if outcome.ready and (waiting := [f"{each.type}: {each.message}" for each in conditions if not each.status]):
            pause = min(outcome.again_after or 5, 5)
            return replace(outcome, ready=False, reason="ServicesNotReady", message=waiting[0], again_after=pause)
        return outcome
