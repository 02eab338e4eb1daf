"""Running nodes refuse the certificate of a broker that was removed."""

import ssl

import pytest
import trio
import trustme
from cryptography import x509

from barnabas.client.admin import BROKER, Admin
from barnabas.client.network.connection import ConnectionLost, connect
from barnabas.net.tls import TlsNetwork
from barnabas.net.transport import TcpNetwork
from barnabas.operations.membership import unregister
from barnabas.protocol.messages.api_versions import ApiVersionsRequest
from barnabas.server.listeners.refused_certificates import REFUSED_SERIALS
from tests.support.clusters.in_process import HOST, READY_SECONDS, in_process_cluster, until

pytestmark = pytest.mark.cluster


class Keys:
    """Certificates of one CA, all for the same host."""

    def __init__(self, directory):
        self._directory, self._authority = directory, trustme.CA()
        self._authority.cert_pem.write_to_path(directory / "authority.pem")
        for name in "node", "removed", "other":
            self._authority.issue_cert(HOST).private_key_and_cert_chain_pem.write_to_path(self.file(name))
        self.settings = {
            "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL",
            "ssl.client.auth": "required",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.file("node"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.file("authority"),
        }

    def file(self, name):
        return str(self._directory / f"{name}.pem")

    def serial(self, name):
        return f"{x509.load_pem_x509_certificate((self._directory / f'{name}.pem').read_bytes()).serial_number:X}"

    def network(self, name):
        context = ssl.create_default_context(cafile=self.file("authority"))
        context.load_cert_chain(self.file(name))
        return TlsNetwork(TcpNetwork(), context)

    def admin(self, cluster):
        files = {"ssl_cafile": self.file("authority"), "ssl_certfile": self.file("node")}
        return Admin(f"{HOST}:{cluster._broker_ports[1]}", security_protocol="SSL", **files)


async def answers(connection):
    try:
        await connection.request(ApiVersionsRequest(client_software_name="test", client_software_version="1"))
    except ConnectionLost:
        return False
    return True


async def admits(network, port):
    is_admitted = False
    try:
        async with trio.open_nursery() as nursery:
            is_admitted = await answers(await connect(network, HOST, port, "test", nursery=nursery))
            nursery.cancel_scope.cancel()
    except* ConnectionLost:
        pass
    return is_admitted


async def test_no_node_lets_a_removed_broker_in_again(tmp_path):
    keys = Keys(tmp_path)
    async with in_process_cluster(tmp_path, controllers=3, brokers=2, start=False, **keys.settings) as cluster:
        removed, stolen = cluster.brokers[2], keys.network("removed")
        removed.settings = removed.settings.changed({"ssl.keystore.location": keys.file("removed")})
        await cluster.start_all()
        await cluster.stop(removed)
        ports = [cluster._broker_ports[1], *cluster._controller_ports.values()]
        async with keys.admin(cluster) as admin, trio.open_nursery() as nursery:
            kept = [await connect(keys.network("other"), HOST, port, "test", nursery=nursery) for port in ports]
            ended = [await connect(stolen, HOST, port, "test", nursery=nursery) for port in ports]
            assert all([await answers(each) for each in ended])

            await unregister(admin, 2, is_controller=False, refused_serials=[keys.serial("removed")])
            with trio.fail_after(READY_SECONDS):
                while any([await answers(each) for each in ended]):  # noqa: ASYNC110 - each node learns it by itself
                    await trio.sleep(0.02)
            assert not any([await admits(stolen, port) for port in ports])
            assert all([await answers(each) for each in kept])
            nursery.cancel_scope.cancel()

        for node in (*cluster.controllers.values(), cluster.brokers[1]):
            await cluster.stop(node)
        for node in (*cluster.controllers.values(), cluster.brokers[1]):
            await cluster.start(node)
        await until(lambda: all(node.handle.ready() for node in (*cluster.controllers.values(), cluster.brokers[1])))
        assert not any([await admits(stolen, port) for port in ports])

        removed.settings = removed.settings.changed({"ssl.keystore.location": keys.file("other")})
        await cluster.start(removed)
        await cluster.wait_ready([removed])


async def test_the_list_is_checked_and_a_removal_keeps_what_it_has(tmp_path):
    keys = Keys(tmp_path)
    in_file = {REFUSED_SERIALS: f"00:{keys.serial('other').lower()}"}
    async with in_process_cluster(tmp_path, **keys.settings, **in_file) as cluster, keys.admin(cluster) as admin:

        async def alter(broker, text):
            return (await admin.alter_configs(BROKER, {broker: {REFUSED_SERIALS: text}}))[broker]

        assert "not a hexadecimal number" in str(await alter("", "serial=AB"))
        assert "for all brokers" in str(await alter("1", "AB"))
        assert await alter("", "AB") is None
        await unregister(admin, 9, is_controller=False, refused_serials=["CD"])
        [values] = (await admin.describe_configs(BROKER, [""])).values()
        assert [each.value for each in values if each.name == REFUSED_SERIALS] == ["AB,CD"]
        assert not await admits(keys.network("other"), cluster._broker_ports[1])
