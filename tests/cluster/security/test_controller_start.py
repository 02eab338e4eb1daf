"""The only controller starts with SCRAM on its listener."""

from tests.support.clusters.in_process import in_process_cluster

SCRAM = {
    "barnabas.first.users": "SCRAM-SHA-512=[name=node,password=n]",
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
    "sasl.jaas.config": 'ScramLoginModule required username="node" password="n";',
}


async def test_it_knows_its_users_before_it_accepts_connections(tmp_path):
    async with in_process_cluster(tmp_path, start=False, **SCRAM) as cluster:
        [controller] = cluster.controllers.values()
        await cluster.start_all()
        await cluster.stop(controller)
        await cluster.start(controller)
        assert controller.handle.ready()
