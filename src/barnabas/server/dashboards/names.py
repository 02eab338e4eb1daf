"""The table of Kafka's names. The nodes serve it, and the manual's reference is written from it.

Dashboards add series up over all nodes. So one node serves each fact about a partition, a group or the cluster.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

if TYPE_CHECKING:
    from barnabas.client.network.traffic import Traffic
    from barnabas.metadata.topics import PartitionImage
    from barnabas.runtime.monitoring.metrics import Metrics
    from barnabas.server.dashboards.facts import Leadership, Pace, Progress, TopicCounts
    from barnabas.server.quorum.driver import Quorum
    from barnabas.storage.log.partition_log import PartitionLog

KAFKA_NAMES: Final = "barnabas.metrics.kafka.names"

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Name(Generic[T]):
    """A metric. `read` returns its value for an item."""

    name: str
    read: Callable[[T], float]
    meaning: str

    @property
    def kind(self) -> str:
        return "counter" if self.name.endswith("_total") else "gauge"


class Subject(Generic[T]):
    """Metrics that have the same labels, and are read from the same items."""

    def __init__(self, served_by: str, labels: tuple[str, ...], *names: Name[T]) -> None:
        self.served_by: Final = served_by
        self.labels: Final = labels
        self.names: Final = names


def _same(name: str, ours: str) -> Name[Metrics]:
    return Name(name, lambda metrics: metrics.value(ours.removesuffix("_total")), f"The same as `{ours}`")


def _itself(value: float) -> float:
    return value


_PARTITION: Final = ("topic", "partition")
_REPLICAS: Final = "kafka_server_replicamanager_"
_TOPICS: Final = "kafka_server_brokertopicmetrics_"
_CONTROLLER: Final = "kafka_controller_kafkacontroller_"
_RAFT: Final = "kafka_server_raftmetrics_"
_CHANNEL: Final = "kafka_server_raftchannelmetrics_"

# The JMX exporter's

BROKER: Final[Subject[Metrics]] = Subject(
    "each broker",
    (),
    _same(f"{_REPLICAS}leadercount", "barnabas_partitions_led"),
    _same(f"{_REPLICAS}partitioncount", "barnabas_partitions"),
    _same(f"{_REPLICAS}underreplicatedpartitions", "barnabas_under_replicated_partitions"),
    _same(f"{_REPLICAS}underminisrpartitioncount", "barnabas_under_min_isr_partitions"),
    _same(f"{_REPLICAS}offlinereplicacount", "barnabas_offline_replicas"),
    _same(f"{_REPLICAS}isrshrinks_total", "barnabas_isr_shrinks_total"),
    _same(f"{_REPLICAS}isrexpands_total", "barnabas_isr_expands_total"),
    _same(f"{_REPLICAS}failedisrupdates_total", "barnabas_failed_isr_updates_total"),
    _same(f"{_TOPICS}replicationbytesin_total", "barnabas_replicated_in_bytes_total"),
    _same(f"{_TOPICS}replicationbytesout_total", "barnabas_replicated_out_bytes_total"),
    _same("kafka_log_logmanager_offlinelogdirectorycount", "barnabas_offline_log_directories"),
    _same("kafka_server_kafkaserver_brokerstate", "barnabas_broker_state"),
)
AT_MIN_ISR: Final[Subject[float]] = Subject(
    "each broker",
    (),
    Name(f"{_REPLICAS}atminisrpartitioncount", _itself, "Partitions led here that have no in-sync replica to spare"),
)
TOPIC: Final[Subject[TopicCounts]] = Subject(
    "each broker, also without `topic` for its total",
    ("topic",),
    Name(f"{_TOPICS}bytesin_total", lambda it: it.bytes_in, "Bytes of batches appended for clients"),
    Name(f"{_TOPICS}bytesout_total", lambda it: it.bytes_out, "Bytes of records sent to consumers"),
    Name(f"{_TOPICS}messagesin_total", lambda it: it.records_in, "Records appended for clients"),
    Name(
        f"{_TOPICS}totalproducerequests_total",
        lambda it: it.produces + it.refused_produces,
        "Batches of clients, appended or refused",
    ),
    Name(f"{_TOPICS}failedproducerequests_total", lambda it: it.refused_produces, "Batches that were refused"),
    Name(
        f"{_TOPICS}totalfetchrequests_total",
        lambda it: it.fetches + it.refused_fetches,
        "Partition fetches by consumers that got records or an error",
    ),
    Name(
        f"{_TOPICS}failedfetchrequests_total",
        lambda it: it.refused_fetches,
        "Partition fetches by consumers that got an error",
    ),
)
REQUESTS: Final[Subject[float]] = Subject(
    "each broker", ("request",), Name("kafka_network_requestmetrics_requests_total", _itself, "Answered requests")
)
REPLICA: Final[Subject[PartitionLog]] = Subject(
    "each broker that has a replica",
    _PARTITION,
    Name("kafka_log_log_size", lambda log: log.size, "Bytes of the replica on this broker's disk"),
    Name("kafka_log_log_logstartoffset", lambda log: log.log_start_offset, "The replica's log start offset"),
    Name("kafka_log_log_logendoffset", lambda log: log.log_end_offset, "The replica's log end offset"),
    Name("kafka_log_log_numlogsegments", lambda log: len(log.segments), "The replica's segments"),
)
LEADER: Final[Subject[Leadership]] = Subject(
    "the partition's leader",
    _PARTITION,
    Name("kafka_cluster_partition_replicascount", lambda it: it.replicas, "Replicas"),
    Name("kafka_cluster_partition_insyncreplicascount", lambda it: it.in_sync, "In-sync replicas"),
    Name("kafka_cluster_partition_underreplicated", lambda it: it.is_under_replicated, "1 if a replica is out of sync"),
    Name(
        "kafka_cluster_partition_atminisr",
        lambda it: it.in_sync == it.min_in_sync,
        "1 if there is no in-sync replica to spare",
    ),
    Name("kafka_cluster_partition_underminisr", lambda it: it.in_sync < it.min_in_sync, "1 if acks=all is refused"),
)
CONTROLLER: Final[Subject[Metrics]] = Subject(
    "each controller",
    (),
    _same(f"{_CONTROLLER}activecontrollercount", "barnabas_active_controller"),
    _same("kafka_controller_controllerstats_uncleanleaderelections_total", "barnabas_unclean_leader_elections_total"),
)
CLUSTER: Final[Subject[Metrics]] = Subject(
    "the active controller",
    (),
    _same(f"{_CONTROLLER}offlinepartitionscount", "barnabas_offline_partitions"),
    _same(f"{_CONTROLLER}globaltopiccount", "barnabas_topics"),
    _same(f"{_CONTROLLER}globalpartitioncount", "barnabas_cluster_partitions"),
    _same(f"{_CONTROLLER}preferredreplicaimbalancecount", "barnabas_preferred_replica_imbalance"),
    _same(f"{_CONTROLLER}activebrokercount", "barnabas_live_brokers"),
    _same(f"{_CONTROLLER}fencedbrokercount", "barnabas_fenced_brokers"),
)
QUORUM: Final[Subject[Quorum]] = Subject(
    "each node",
    (),
    Name(f"{_RAFT}current_leader", lambda it: it.leader.id if it.leader else -1, "The quorum's leader, or -1"),
    Name(
        f"{_RAFT}current_vote",
        lambda it: it.role.voted.id if it.role.voted else -1,
        "The node that this one voted for in this epoch, or -1",
    ),
    Name(f"{_RAFT}current_epoch", lambda it: it.epoch, "The quorum's epoch"),
    Name(f"{_RAFT}high_watermark", lambda it: it.high_watermark or -1, "The metadata log's high watermark, or -1"),
    Name(f"{_RAFT}log_end_offset", lambda it: it.end_offset, "The end of this node's metadata log"),
)
QUORUM_STATE: Final[Subject[float]] = Subject(
    "each node", ("current_state",), Name(f"{_RAFT}current_state", _itself, "1 for this node's role in the quorum")
)
QUORUM_TRAFFIC: Final[Subject[Traffic]] = Subject(
    "each node",
    (),
    Name(f"{_CHANNEL}request_total", lambda it: it.requests, "Requests that this node sent to the quorum"),
    Name(f"{_CHANNEL}response_total", lambda it: sum(each.count for each in it.timings.values()), "Their responses"),
    Name(f"{_CHANNEL}outgoing_byte_total", lambda it: it.bytes_sent, "Bytes of those requests"),
    Name(f"{_CHANNEL}incoming_byte_total", lambda it: it.bytes_received, "Bytes of those responses"),
)
PACE: Final[Subject[Pace]] = Subject(
    "each node, as averages of 30 seconds",
    (),
    Name(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        lambda it: it.idle_share,
        "The share of time in which the event loop had nothing to do, from 0 to 1",
    ),
    Name(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        lambda it: it.idle_share,
        "The same, because one event loop does both jobs",
    ),
    Name(f"{_RAFT}append_records_rate", lambda it: it.appended, "Metadata records appended per second as the leader"),
    Name(f"{_RAFT}fetch_records_rate", lambda it: it.fetched, "Metadata records fetched per second"),
    Name(
        f"{_RAFT}commit_latency_avg",
        lambda it: it.commit_ms,
        "Milliseconds from an append here to its commit; NaN if there was none",
    ),
)
CONNECTIONS: Final[Subject[float]] = Subject(
    "each node, with one network processor",
    ("listener", "networkProcessor"),
    Name("kafka_server_socket_server_metrics_connection_count", _itself, "Open connections"),
)
DISK: Final[Subject[tuple[int, int]]] = Subject(
    "each node on Linux",
    (),
    Name("kafka_server_kafkaserver_linux_disk_read_bytes", lambda it: it[0], "Bytes that the process read from disks"),
    Name("kafka_server_kafkaserver_linux_disk_write_bytes", lambda it: it[1], "Bytes that the process wrote to disks"),
)

JMX_EXPORTER: Final[tuple[Subject[Any], ...]] = (
    *(BROKER, AT_MIN_ISR, TOPIC, REQUESTS, REPLICA, LEADER, CONTROLLER, CLUSTER),
    *(QUORUM, QUORUM_STATE, QUORUM_TRAFFIC, PACE, CONNECTIONS, DISK),
)

# kafka_exporter's

GROUP_PARTITION: Final[Subject[Progress]] = Subject(
    "the group's coordinator",
    ("consumergroup", *_PARTITION),
    Name("kafka_consumergroup_current_offset", lambda it: it.offset, "The committed offset, up to 10 s ago"),
    Name("kafka_consumergroup_lag", lambda it: it.lag, "Upper limit of the records behind that offset"),
)
GROUP_TOPIC: Final[Subject[Progress]] = Subject(
    "the group's coordinator",
    ("consumergroup", "topic"),
    Name("kafka_consumergroup_current_offset_sum", lambda it: it.offset, "The sum of the committed offsets"),
    Name("kafka_consumergroup_lag_sum", lambda it: it.lag, "The sum of the lags"),
)
GROUP: Final[Subject[float]] = Subject(
    "the group's coordinator", ("consumergroup",), Name("kafka_consumergroup_members", _itself, "Members")
)
OFFSETS: Final[Subject[Leadership]] = Subject(
    "the partition's leader",
    _PARTITION,
    Name("kafka_topic_partition_current_offset", lambda it: it.high_watermark, "The high watermark"),
    Name("kafka_topic_partition_oldest_offset", lambda it: it.start_offset, "The log start offset"),
)
PLACEMENT: Final[Subject[PartitionImage]] = Subject(
    "the active controller",
    _PARTITION,
    Name("kafka_topic_partition_leader", lambda it: it.leader, "The leader's id, or -1"),
    Name(
        "kafka_topic_partition_leader_is_preferred",
        lambda it: it.leader == it.replicas[0],
        "1 if the preferred replica leads",
    ),
    Name("kafka_topic_partition_replicas", lambda it: len(it.replicas), "Replicas"),
    Name("kafka_topic_partition_in_sync_replica", lambda it: len(it.isr), "In-sync replicas"),
    Name(
        "kafka_topic_partition_under_replicated_partition",
        lambda it: len(it.isr) < len(it.replicas),
        "1 if a replica is out of sync",
    ),
)
PARTITIONS: Final[Subject[float]] = Subject(
    "the active controller", ("topic",), Name("kafka_topic_partitions", _itself, "Partitions")
)
BROKERS: Final[Subject[Metrics]] = Subject("the active controller", (), _same("kafka_brokers", "barnabas_live_brokers"))
BROKER_INFO: Final[Subject[float]] = Subject(
    "the active controller",
    ("id", "address"),
    Name("kafka_broker_info", _itself, "1 for each broker that is not fenced, with one of its addresses"),
)

KAFKA_EXPORTER: Final[tuple[Subject[Any], ...]] = (
    *(GROUP_PARTITION, GROUP_TOPIC, GROUP, OFFSETS),
    *(PLACEMENT, PARTITIONS, BROKERS, BROKER_INFO),
)

LEFT_OUT: Final = {
    "jvm_*": "There is no JVM. Use `process_resident_memory_bytes` and `barnabas_gc_pause_seconds`.",
    "kafka_network_requestmetrics_*timems": (
        "Kafka reports quantiles for each stage of a request. Barnabas has one histogram for the whole request, "
        "`barnabas_request_latency_seconds`."
    ),
    "kafka_network_requestmetrics_errors_total": "Nodes do not count responses by error code.",
    "kafka_network_requestchannel_*queuesize": (
        "No queue lies between the network and the handlers. Use `barnabas_event_loop_delay_seconds`."
    ),
    "kafka_server_delayedoperationpurgatory_purgatorysize": (
        "It counts entries of Kafka's own lists. Use `barnabas_waiting_produces` and `barnabas_waiting_fetches`."
    ),
    "kafka_server_replicafetchermanager_maxlag": "Followers do not measure it. Compare `kafka_log_log_logendoffset`.",
    "kafka_log_logflushstats_*": "Brokers do not time their flushes.",
    "kafka_server_brokertopicmetrics_*messageconversions_total": "Brokers never convert records.",
    "kafka_server_sessionexpirelistener_*": "There is no ZooKeeper.",
}
"""Common names that nodes do not serve, with the reason."""
