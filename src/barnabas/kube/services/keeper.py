"""Keeps the services of a Kafka. Each is an ordinary client, with a KafkaUser of its own."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from barnabas.kube.api.errors import ApiError, NotOurs
from barnabas.kube.api.objects import (
    CLUSTER_LABEL,
    DEPLOYMENT,
    DISRUPTION_BUDGET,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    Object,
    key_of,
)
from barnabas.kube.certificates.authority import Leaf
from barnabas.kube.certificates.names import CLUSTER
from barnabas.kube.cluster.service_spec import Console, SchemaRegistry, Service
from barnabas.kube.cluster.spec import Kafka
from barnabas.kube.entities import clusters, workloads
from barnabas.kube.entities.clusters import Entrance
from barnabas.kube.entities.connections import Credentials
from barnabas.kube.entities.rights import SERVICES
from barnabas.kube.entities.secrets import Secrets, texts_in
from barnabas.kube.runtime.kinds import Condition, NotReady, Refused
from barnabas.kube.runtime.reconciler import APPLY, Context, Watch, by_owner
from barnabas.kube.services import programs
from barnabas.kube.services.programs import Peer, Site
from barnabas.kube.users.spec import USER
from barnabas.operations.declared.user_plans import MECHANISM

PERMISSIONS: Final = workloads.PERMISSIONS | dict.fromkeys((*workloads.TYPES, USER.type), (*APPLY, "delete"))
WATCHES: Final = (Watch(DEPLOYMENT, by_owner), Watch(USER.type, by_owner))
_PASSWORDS: Final = "scram-sha-512"


async def keep_services(context: Context, kafka: Kafka) -> list[Condition]:
    """A condition for each service, such as `SqlReady`. A service's problem never holds up the nodes."""
    conditions: list[Condition] = []
    peers: dict[str, Peer] = {}
    blocker = None
    for role, spec in zip(SERVICES, (kafka.spec.schema_registry, kafka.spec.sql, kafka.spec.console), strict=True):
        name = f"{role.title().replace('-', '')}Ready"
        try:
            if spec is None:
                await _remove(context, kafka, f"{kafka.name}-{role}")
            elif blocker:  # it would restart without that service's address
                conditions.append(Condition(name, False, "Waiting", f"see the condition {blocker}"))
            else:
                peers[role], waiting = await _keep(context, kafka, role, spec, peers)
                reason = "PodsNotReady" if waiting else "Reconciled"
                conditions.append(Condition(name, not waiting, reason, waiting or peers[role].url))
        except (NotReady, NotOurs, ApiError) as error:
            blocker = name
            reason = error.reason if isinstance(error, NotReady) else "KubernetesError"
            conditions.append(Condition(name, False, reason, str(error)))
    return conditions


def choose_entrance(spec: Service, entrances: Sequence[Entrance]) -> Entrance:
    """Raises `Refused`."""
    if isinstance(spec, SchemaRegistry) and spec.allow_anonymous and spec.users_secret:
        raise Refused("InvalidSpec", "give usersSecret or allowAnonymous: true, and not both")
    has_logins = programs.has_kafka_logins(spec)
    for login in (_PASSWORDS,) if has_logins else (_PASSWORDS, "tls", None):
        for entrance in entrances:
            if entrance.login == login and spec.listener in (None, entrance.name):
                return entrance
    listener = f"a listener called {spec.listener}" if spec.listener else "a listener"
    if has_logins:
        raise Refused("InvalidSpec", f"logins need {listener} with {_PASSWORDS}; or set allowAnonymous: true")
    raise Refused("InvalidSpec", f"the service needs {listener} with {_PASSWORDS}, tls, or no authentication")


async def _keep(
    context: Context, kafka: Kafka, role: str, spec: Service, peers: dict[str, Peer]
) -> tuple[Peer, str | None]:
    if kafka.status.cluster_id is None or not (entrances := clusters.entrances(context, kafka.key)):
        raise NotReady("ClusterNotReady", "the cluster has not started yet")
    name, secrets = f"{kafka.name}-{role}", Secrets(context, kafka)
    entrance = choose_entrance(spec, entrances)
    rotation = await clusters.rotation_of(context, kafka.key, CLUSTER)
    trusted = await clusters.trust_at(context, kafka.key, entrance, rotation.published)
    credentials = replace(await _keep_user(context, kafka, name, spec, entrance), trusted=trusted or "")
    site = Site(kafka.key, role, entrance.bootstrap, credentials, peers, context.dns_domain)
    old = await secrets.own(workloads.secret_name(name))
    password, login = workloads.password_of(old), None
    files = {**credentials.files, programs.TRUST_FILE: rotation.published}
    if entrance.tls:
        stored = texts_in(old).get(programs.SERVER_FILE, "")
        before = Leaf(stored, stored) if stored.endswith(rotation.chain) else None
        leaf = rotation.signer.keep(before, f"CN={role},O=io.barnabas", site.hosts, now=context.now())
        files[programs.SERVER_FILE] = stored if leaf is before else leaf.keystore + rotation.chain
    if isinstance(spec, SchemaRegistry) and spec.users_secret:
        if "users" not in (given := await secrets.read(spec.users_secret)):
            raise NotReady("SecretMissing", f"the Secret {spec.users_secret} has no text under users")
        files |= programs.registry_files(given, password)
        login = f"{programs.REGISTRY_USER}:{password}"
    workload = workloads.Workload(
        name=name,
        service=name,
        port=programs.PORTS[role],
        image=spec.image or kafka.spec.kafka.image or context.image,
        replicas=spec.replicas,
        arguments=programs.ARGUMENTS[role],
        password=password,
        settings=programs.settings_of(spec, site, files),
        files=files,
        resources=spec.resources,
        additions=spec.template,
        container=spec.template.container,
    )
    peer = Peer(site.url(site.hosts[0]), login, programs.has_kafka_logins(spec))
    return peer, await workloads.keep_workload(context, kafka, workload)


async def _keep_user(context: Context, kafka: Kafka, name: str, spec: Service, entrance: Entrance) -> Credentials:
    if entrance.login is None or (isinstance(spec, Console) and not spec.allow_anonymous):
        await _remove_user(context, kafka, name)
        return Credentials(entrance.tls, mechanism=MECHANISM if entrance.login else "")
    wanted: Object = {"authentication": {"type": entrance.login}}
    if kafka.spec.kafka.authorization:
        wanted["authorization"] = {"type": "simple", "acls": programs.acls_of(spec)}
    metadata = {
        "name": name,
        "namespace": kafka.namespace,
        "labels": {CLUSTER_LABEL: kafka.name},
        "ownerReferences": [kafka.owner_reference],
    }
    user = {"apiVersion": USER.type.api_version, "kind": USER.name, "metadata": metadata, "spec": wanted}
    status = USER.parse(await context.api.apply(user)).status
    entries = await Secrets(context, kafka).read(name) if status.secret else {}
    if entrance.login == _PASSWORDS and status.secret_version and "password" in entries:
        return Credentials(entrance.tls, mechanism=MECHANISM, username=name, password=entries["password"])
    if entrance.login == "tls" and {"user.key", "user.crt"} <= entries.keys():
        return Credentials(True, keystore=entries["user.key"] + entries["user.crt"])
    raise NotReady("Waiting", f"the KafkaUser {name} is not ready")


async def _remove(context: Context, kafka: Kafka, name: str) -> None:
    """The Secret is made first and deleted last, so one request tells whether anything is left."""
    if secret := await context.api.get(SECRET, kafka.namespace, workloads.secret_name(name)):
        for each in SERVICE, DEPLOYMENT, DISRUPTION_BUDGET, SERVICE_ACCOUNT:
            await context.api.delete_owned(each, kafka.namespace, name, kafka.uid)
        await context.api.delete_owned(SECRET, *key_of(secret), kafka.uid)
    await _remove_user(context, kafka, name)


async def _remove_user(context: Context, kafka: Kafka, name: str) -> None:
    for user in context.indexed(USER, key_of, (kafka.namespace, name)):
        await context.api.delete_owned(USER.type, *key_of(user), kafka.uid)
