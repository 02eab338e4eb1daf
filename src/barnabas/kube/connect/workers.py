"""Keeps the workers of a KafkaConnect."""

from collections.abc import Mapping
from typing import ClassVar, Final, TypeAlias

from msgspec import to_builtins

from barnabas.kube.api.objects import (
    GROUP,
    Key,
    Object,
    annotations_of,
    key_of,
)
from barnabas.kube.cluster.names import NAMESPACE, RESTORE_PAGE
from barnabas.kube.cluster.spec import KAFKA
from barnabas.kube.cluster.template import idle_rules
from barnabas.kube.connect import groups
from barnabas.kube.connect.spec import CONNECT, ConnectSpec, ConnectStatus
from barnabas.kube.entities import api_tls, pod_checks, workloads
from barnabas.kube.entities.connections import Credentials, credentials_of
from barnabas.kube.entities.secrets import Secrets, texts_in
from barnabas.kube.entities.settings import merged
from barnabas.kube.entities.workloads import FOLDER, Workload
from barnabas.kube.runtime.conditions import is_ready
from barnabas.kube.runtime.kinds import Outcome, Refused, Resource
from barnabas.kube.runtime.reconciler import Context, Reconciler, Watch, by_owner

Connect: TypeAlias = Resource[ConnectSpec, ConnectStatus]
API_USER: Final = "admin"
_ADOPT: Final = f"{GROUP}/adopt"
_PORT: Final = 8083
_UNUSED: Final = ("version", "jvmOptions", "jmxOptions", "metricsConfig", "logging")
_DEFAULTS: Final = {
    **groups.DEFAULTS,
    "key.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
}
"""Strimzi's, so that moved workers find their connectors and offsets."""


def url_of(connect: Key, *, encrypts: bool) -> str:
    return f"{'https' if encrypts else 'http'}://{connect.name}-connect-api.{connect.namespace}.svc:{_PORT}"


def secret_of(connect: Key) -> str:
    return workloads.secret_name(f"{connect.name}-connect")


def worker_settings(spec: ConnectSpec, credentials: Credentials, *, encrypts: bool) -> dict[str, str]:
    fixed = {
        "group.id": spec.group_id,
        "config.storage.topic": spec.config_storage_topic,
        "offset.storage.topic": spec.offset_storage_topic,
        "status.storage.topic": spec.status_storage_topic,
        "bootstrap.servers": spec.bootstrap_servers,
        "listeners": f"http://0.0.0.0:{_PORT}",
        "rest.advertised.host.name": "replaced-by-the-name-of-the-pod",
        "barnabas.http.users.file": f"{FOLDER}/users",
        **workloads.PAGES,
        **credentials.properties(FOLDER),
    }
    defaults = dict(_DEFAULTS)
    if encrypts:
        defaults["authentication.method"] = "AUTO"
        fixed["listeners"] = f"https://0.0.0.0:{_PORT}"
        fixed["listeners.https.ssl.keystore.type"] = "PEM"
        fixed["listeners.https.ssl.keystore.location"] = f"{FOLDER}/{api_tls.SERVER_FILE}"
    return merged(defaults, spec.config, {name: value for name, value in fixed.items() if value is not None})


def _wants_tls(spec: ConnectSpec, url: str | None, stored: Mapping[str, str]) -> bool:
    """Workers keep the scheme that their clients know. `stored` has the entries of their Secret."""
    if spec.api_tls is not None:
        return spec.api_tls
    if stored:
        return api_tls.SERVER_FILE in stored
    return url.startswith("https:") if url else spec.tls is not None or spec.authentication is not None


def _beside(context: Context, kafka: Object) -> list[Key]:
    """Workers may wait for the Secrets of a new cluster."""
    return [key_of(each) for each in context.cached(CONNECT, key_of(kafka).namespace) if not is_ready(each)]


class ConnectClusters(Reconciler[ConnectSpec, ConnectStatus]):
    kind = CONNECT
    watches = (*(Watch(each, by_owner) for each in workloads.TYPES), Watch(KAFKA.type, _beside))
    permissions: ClassVar = workloads.PERMISSIONS | pod_checks.PERMISSIONS
    interval = 30

    async def reconcile(self, resource: Connect) -> Outcome[ConnectStatus]:
        spec, secrets = resource.spec, Secrets(self.context, resource)
        await pod_checks.check_pod(self.context, resource.namespace, spec.template.pod, spec.template.connect_container)
        warnings = self._check_group(resource)
        credentials = await credentials_of(spec, secrets)
        stored = await secrets.own(secret_of(resource.key))
        _check_adopted(resource, stored)
        password = workloads.password_of(stored)
        service = Key(resource.namespace, f"{resource.name}-connect-api")
        encrypts = _wants_tls(spec, resource.status.url, texts_in(stored))
        certificates = (
            api_tls.files_of(service, texts_in(stored), self.context.now(), self.context.dns_domain, "connect")
            if encrypts
            else {}
        )
        workload = Workload(
            name=f"{resource.name}-connect",
            service=service.name,
            port=_PORT,
            image=spec.image or self.context.image,
            replicas=spec.replicas,
            arguments=["connect", "worker", "--override", "rest.advertised.host.name=$(POD_NAME)"],
            password=password,
            settings=worker_settings(spec, credentials, encrypts=encrypts),
            files={**credentials.files, **certificates, "users": f"{API_USER}: {password}\n"},
            other_secrets=[
                await secrets.read(name)
                for name in pod_checks.secrets_in(spec.template.pod, spec.template.connect_container)
            ],
            resources=spec.resources,
            additions=spec.template,
            container=spec.template.connect_container,
        )
        waiting = await workloads.keep_workload(self.context, resource, workload)
        if encrypts:
            await secrets.write(f"{service.name}-cert", {"ca.crt": certificates[api_tls.CA_FILE]})
        url = url_of(resource.key, encrypts=encrypts)
        status = ConnectStatus(url, spec.replicas, f"{workloads.NAME_LABEL}={workload.name}")
        warnings += [f"spec.{name} has no effect" for name in _UNUSED if name in to_builtins(spec)]
        warnings += idle_rules(spec.template.pod)
        if waiting:  # no watch tells of a pod that finds no room
            return Outcome(status, False, "PodsNotReady", waiting, warnings, again_after=5)
        return Outcome(status, True, "Reconciled", "", warnings)

    def _check_group(self, connect: Connect) -> list[str]:
        """Workers that already run get only a warning, because they still need their renewed Secrets."""
        warnings = []
        for other in self.context.cached(CONNECT, connect.namespace):
            if fields := groups.shared_fields(connect.raw, other, self.context.dns_domain):
                text = f"the KafkaConnect {key_of(other).name} has the same {', '.join(fields)}; give each its own"
                if not groups.has_workers(connect.raw) and groups.precedence(other) < groups.precedence(connect.raw):
                    raise Refused("ResourceConflict", text)
                warnings.append(text)
        return sorted(warnings)


def _check_adopted(connect: Connect, settings: Object | None) -> None:
    """A restore keeps the annotations of the workers' Secret, and drops its owner."""
    if settings is None or settings["metadata"].get("ownerReferences"):
        return
    # A namespace of the same name may be in another Kubernetes cluster, and the annotation may be the original's.
    scope = connect.uid if annotations_of(settings).get(NAMESPACE) == connect.namespace else connect.namespace
    if connect.annotations.get(_ADOPT) != scope:
        raise Refused(
            "NotAdopted",
            "restored workers would use their original's Kafka, databases and buckets. Check bootstrapServers and the "
            f"connectors, and then annotate this KafkaConnect with {_ADOPT}={scope}. See {RESTORE_PAGE}",
        )
