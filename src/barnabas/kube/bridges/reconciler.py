"""Keeps the pods of a KafkaBridge."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import ClassVar, Final

from msgspec import to_builtins

from barnabas.kube.api.objects import Key, Object, key_of
from barnabas.kube.bridges.spec import BRIDGE, BridgeSpec, BridgeStatus
from barnabas.kube.cluster.spec import KAFKA
from barnabas.kube.cluster.template import idle_rules
from barnabas.kube.entities import api_tls, pod_checks, workloads
from barnabas.kube.entities.connections import Credentials, credentials_of
from barnabas.kube.entities.secrets import Secrets, texts_in
from barnabas.kube.entities.settings import merged, texts_of
from barnabas.kube.entities.workloads import FOLDER, Workload
from barnabas.kube.runtime.conditions import is_ready
from barnabas.kube.runtime.kinds import Outcome, Resource
from barnabas.kube.runtime.reconciler import Context, Reconciler, Watch, by_owner

_UNUSED: Final = ("adminClient", "enableMetrics", "jvmOptions", "metricsConfig", "logging")


def bridge_settings(spec: BridgeSpec, credentials: Credentials, hosts: Sequence[str]) -> dict[str, str]:
    """Raises `Refused`."""
    if spec.caller_authentication:
        credentials = replace(credentials, mechanism=spec.caller_authentication.type.upper())
    fixed = {
        "listeners": f"{_scheme(spec)}://0.0.0.0:{spec.http.port}",
        "authentication.method": "NONE" if spec.allow_anonymous else "BASIC",
        "barnabas.http.allow.anonymous": str(spec.allow_anonymous).lower(),
        "http.producer.enabled": str(spec.producer.enabled).lower(),
        "http.consumer.enabled": str(spec.consumer.enabled).lower(),
        **workloads.PAGES,
        **_prefixed("kafka.", {"bootstrap.servers": spec.bootstrap_servers, **credentials.properties(FOLDER)}),
        **_prefixed("kafka.producer.", texts_of(spec.producer.config)),
        **_prefixed("kafka.consumer.", texts_of(spec.consumer.config)),
    }
    if spec.consumer.timeout_seconds is not None:
        fixed["http.timeoutSeconds"] = str(spec.consumer.timeout_seconds)
    if cors := spec.http.cors:
        fixed["access.control.allow.origin"] = ",".join(cors.allowed_origins)
        if cors.allowed_methods:
            fixed["access.control.allow.methods"] = ",".join(cors.allowed_methods)
    if spec.encrypts:
        fixed |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{FOLDER}/{api_tls.SERVER_FILE}"}
    return merged({"barnabas.http.allowed.hosts": ",".join(hosts)} if spec.allow_anonymous else {}, spec.config, fixed)


def _scheme(spec: BridgeSpec) -> str:
    return "https" if spec.encrypts else "http"


def _prefixed(prefix: str, settings: Mapping[str, str]) -> dict[str, str]:
    return {prefix + name: value for name, value in settings.items()}


def _beside(context: Context, kafka: Object) -> list[Key]:
    """A bridge may wait for the Secrets of a new cluster."""
    waiting = (key_of(each) for each in context.cached(BRIDGE) if not is_ready(each))  # the kind may be missing
    return [key for key in waiting if key.namespace == key_of(kafka).namespace]


class Bridges(Reconciler[BridgeSpec, BridgeStatus]):
    kind = BRIDGE
    watches = (*(Watch(each, by_owner) for each in workloads.TYPES), Watch(KAFKA.type, _beside))
    permissions: ClassVar = workloads.PERMISSIONS | pod_checks.PERMISSIONS
    interval = 30

    async def reconcile(self, resource: Resource[BridgeSpec, BridgeStatus]) -> Outcome[BridgeStatus]:
        spec, context, secrets = resource.spec, self.context, Secrets(self.context, resource)
        name, container = f"{resource.name}-bridge", spec.template.bridge_container
        await pod_checks.check_pod(context, resource.namespace, spec.template.pod, container)
        credentials = await credentials_of(spec, secrets)
        stored = await secrets.own(workloads.secret_name(name))
        service, certificates = Key(resource.namespace, f"{name}-service"), {}
        if spec.encrypts:
            certificates = api_tls.files_of(service, texts_in(stored), context.now(), context.dns_domain, "bridge")
        workload = Workload(
            name=name,
            service=service.name,
            port=spec.http.port,
            image=spec.image or context.image,
            replicas=spec.replicas,
            arguments=["bridge"],
            password=workloads.password_of(stored),
            settings=bridge_settings(spec, credentials, api_tls.hosts_of(service, context.dns_domain)),
            files=credentials.files | certificates,
            other_secrets=[await secrets.read(each) for each in pod_checks.secrets_in(spec.template.pod, container)],
            resources=spec.resources,
            additions=spec.template,
            container=container,
        )
        waiting = await workloads.keep_workload(context, resource, workload)
        if spec.encrypts:
            await secrets.write(f"{service.name}-cert", {"ca.crt": certificates[api_tls.CA_FILE]})
        url = f"{_scheme(spec)}://{service.name}.{service.namespace}.svc:{spec.http.port}"
        status = BridgeStatus(url, spec.replicas, f"{workloads.NAME_LABEL}={name}")
        warnings = [f"spec.{each} has no effect" for each in _UNUSED if each in to_builtins(spec)]
        warnings += idle_rules(spec.template.pod)
        if waiting:
            return Outcome(status, False, "PodsNotReady", waiting, warnings, again_after=5)
        return Outcome(status, True, "Reconciled", "", warnings)
