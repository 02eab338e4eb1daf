"""The settings in the example files of Apache Kafka 4: `config/broker.properties`, `controller` and `server`, and
`docker/server.properties` of its official image.
"""

from __future__ import annotations

from typing import Final

_COMMON: Final = """
controller.quorum.bootstrap.servers=localhost:9093
controller.listener.names=CONTROLLER
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
"""
_PROTOCOLS: Final = (
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,"
    "SASL_SSL:SASL_SSL"
)
EXAMPLES: Final = {
    "controller": f"""
process.roles=controller
node.id=1
listeners=CONTROLLER://:9093
advertised.listeners=CONTROLLER://localhost:9093
log.dirs=/tmp/kraft-controller-logs
{_COMMON}""",
    "broker": f"""
process.roles=broker
node.id=2
listeners=PLAINTEXT://localhost:9092
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092
{_PROTOCOLS}
log.dirs=/tmp/kraft-broker-logs
{_COMMON}""",
    "server": f"""
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
{_PROTOCOLS}
log.dirs=/tmp/kraft-combined-logs
{_COMMON}""",
}
EXAMPLES["image"] = (
    EXAMPLES["server"]
    .replace("controller.quorum.bootstrap.servers=", "controller.quorum.voters=1@")
    .replace(",CONTROLLER://localhost:9093", "")
)
