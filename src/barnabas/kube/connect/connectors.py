"""Keeps connectors as their resources say. Connectors without a resource are left alone."""

from typing import ClassVar, Final

from msgspec.structs import replace

from barnabas.client.errors import ClientError
from barnabas.connect.client import ConnectClient, WorkerError
from barnabas.kube.api.objects import GROUP, SECRET, Key, Object, key_of, timestamp
from barnabas.kube.certificates.authority import first_of
from barnabas.kube.cluster.access import cluster_key
from barnabas.kube.connect import workers
from barnabas.kube.connect.spec import CONNECT, CONNECTOR, ConnectorSpec, ConnectorStatus, Restarts
from barnabas.kube.connect.steps import Connector, Running, Step, config_of, has_rested, next_step
from barnabas.kube.entities import api_tls
from barnabas.kube.entities.secrets import texts_in
from barnabas.kube.runtime.kinds import NotReady, Outcome, Refused
from barnabas.kube.runtime.reconciler import Context, Reconciler, Watch
from barnabas.operations.wording import listed

_RESTARTS: Final = [f"{group}/{name}" for group in (GROUP, "strimzi.io") for name in ("restart", "restart-task")]


def _of_workers(context: Context, connect: Object) -> list[Key]:
    return list(map(key_of, context.indexed(CONNECTOR, cluster_key, key_of(connect))))


class Connectors(Reconciler[ConnectorSpec, ConnectorStatus]):
    kind = CONNECTOR
    watches = (Watch(CONNECT.type, _of_workers),)
    permissions: ClassVar = {SECRET: ("get",), CONNECTOR.type: ("patch",)}
    interval = 30
    cleanup_spec: ClassVar = {"class": "unused"}

    async def reconcile(self, resource: Connector) -> Outcome[ConnectorStatus]:
        connect = cluster_key(resource.raw)
        if connect is None or connect.namespace != resource.namespace or not self.context.get(CONNECT, *connect):
            raise Refused("NoCluster", f"the label {GROUP}/cluster must name a KafkaConnect in the same namespace")
        if resource.status.cluster not in (None, connect.name):
            raise Refused("NotSupported", f"the connector runs in {resource.status.cluster}, and cannot move")
        client = await self._client(connect)
        try:
            running = await _observe(client, resource.name)
            resource = await self.context.save_status(resource, replace(resource.status, cluster=connect.name))
            if step := next_step(resource, running, self.context.now()):
                status = await self._take(step, client, resource)
                message = "; ".join([f"asked the workers to {step} it", *(running.failures if running else ())])
                return Outcome(status, False, "InProgress", message, again_after=2)
            assert running is not None
            await self._restart_if_asked(client, resource)
        except ClientError as error:
            if isinstance(error, WorkerError) and error.status == 400:
                raise Refused("InvalidConfig", str(error)) from error
            raise NotReady("ConnectError", str(error)) from error
        return _outcome(resource, running, self.context.now())

    def needs_cleanup(self, resource: Connector) -> bool:
        return True

    async def clean_up(self, resource: Connector) -> None:
        if connect := self.context.get(CONNECT, resource.namespace, resource.status.cluster or ""):
            client = await self._client(connect.key)
            if await _observe(client, resource.name):
                await client.delete(resource.name)

    async def _client(self, connect: Key) -> ConnectClient:
        if (found := self.context.get(CONNECT, *connect)) and found.spec.replicas == 0:
            raise NotReady("NoWorkers", f"the KafkaConnect {connect} has 0 replicas, and only a worker can do this")
        secret = await self.context.api.get(SECRET, connect.namespace, workers.secret_of(connect))
        if not (password := texts_in(secret).get("password")):
            raise NotReady("ClusterNotReady", f"the KafkaConnect {connect} has no workers yet")
        trusted = texts_in(secret).get(api_tls.CA_FILE)
        return ConnectClient(
            workers.url_of(connect, encrypts=bool(trusted)),
            login=f"{workers.API_USER}:{password}",
            tls={"ssl_cafile": first_of(trusted)} if trusted else None,  # any text but PEM would be taken for a path
            timeout=60,
        )

    async def _take(self, step: Step, client: ConnectClient, connector: Connector) -> ConnectorStatus:
        name, status = connector.name, connector.status
        configured = replace(status, applied_generation=connector.raw["metadata"]["generation"], auto_restart=None)
        match step:
            case "create":
                await client.create(name, config_of(connector), initial_state=connector.spec.wanted_state.upper())
                return configured
            case "configure":
                await client.put(name, config_of(connector))
                return configured
            case "restart":
                count = status.auto_restart.count if status.auto_restart else 0
                status = replace(status, auto_restart=Restarts(count + 1, timestamp(self.context.now())))
                await self.context.save_status(connector, status)
                await client.restart(name, only_failed=True)
            case _:
                await client.change_state(name, step)
        return status

    async def _restart_if_asked(self, client: ConnectClient, connector: Connector) -> None:
        for name in _RESTARTS:
            if (value := connector.annotations.get(name, "false")) == "false":
                continue
            if name.endswith("/restart"):
                await client.restart(connector.name, only_failed="onlyFailed" in value)
            elif value.isdecimal():
                await client.restart_task(connector.name, int(value))
            else:
                raise Refused("InvalidSpec", f"the annotation {name} must be the number of a task")
            await self.context.api.patch(CONNECTOR.type, *connector.key, {"metadata": {"annotations": {name: None}}})


async def _observe(client: ConnectClient, name: str) -> Running | None:
    config = None
    try:
        config = (await client.info(name))["config"]
        return Running(config, await client.status(name))
    except WorkerError as error:
        if error.status != 404:
            raise
    return None if config is None else Running(config, {"connector": {"state": "UNASSIGNED"}, "tasks": []})


def _outcome(connector: Connector, running: Running, now: float) -> Outcome[ConnectorStatus]:
    own, *tasks = running.parts
    status = replace(connector.status, connector_status={**running.status, "connector": own, "tasks": tasks})
    if running.failures:
        return Outcome(status, False, "Failed", listed(running.failures))
    if any(each["state"] != connector.spec.wanted_state.upper() for each in running.parts):
        return Outcome(
            status, False, "InProgress", f"not all tasks are {connector.spec.wanted_state} yet", again_after=2
        )
    return Outcome(replace(status, auto_restart=None) if has_rested(status.auto_restart, now) else status)
