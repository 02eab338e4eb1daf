package shim;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import kafka.cluster.Partition;
import kafka.server.*;
import net.bytebuddy.implementation.bind.annotation.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.storage.Formatter;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import shim.Stub.Answers;

import static shim.Stub.UNKNOWN;

/** What the tests ask of a broker or controller object, answered by a Barnabas node over the network. */
public class Hooks {
    @RuntimeType
    public static Object call(@This Object self, @Origin Method method, @AllArguments Object[] arguments,
                              @SuperCall Callable<?> original) throws Throwable {
        String name = method.getName();
        if (self instanceof Formatter formatter) {
            Node.FORMATTERS.put(formatter.clusterId() + "/" + Node.field(formatter, "nodeId"), formatter);
            return original.call();
        }
        if (Set.of("sharedServer", "config", "time", "metrics", "logContext", "msgWithLogIdent").contains(name)) {
            if (name.equals("metrics") && Node.KNOWN.containsKey(shared(self))) throw new Internals("metrics");
            Node node = name.equals("config") && self instanceof BrokerServer ? Node.KNOWN.get(shared(self)) : null;
            if (node != null && node.brokerRuns && Run.isCalledByTest()) node.refreshConfig();
            return original.call();
        }
        Object answer = answer(Node.of(shared(self), name.equals("startup")), self, name, arguments);
        if (answer != UNKNOWN) return Stub.fit(answer, method.getReturnType());
        answer = original.call();
        if (answer == null && method.getReturnType() != void.class) throw new Internals(self.getClass().getSimpleName() + "." + name);
        return answer;
    }

    private static SharedServer shared(Object self) {
        if (self instanceof BrokerServer broker) return broker.sharedServer();
        return self instanceof ControllerServer controller ? controller.sharedServer() : (SharedServer) self;
    }

    private static Object answer(Node node, Object self, String name, Object[] arguments) throws Exception {
        boolean isBroker = self instanceof BrokerServer;
        if (node == null) return name.equals("shutdown") || name.equals("awaitShutdown") ? null : UNKNOWN;
        switch (name) {
            case "startup":
                // Else the tests send versions of requests that Apache Kafka has not released.
                var unstable = KafkaConfig.class.getDeclaredField("unstableApiVersionsEnabled");
                unstable.setAccessible(true);
                unstable.set(node.config, false);
                if (isBroker) node.startBroker();
                else node.startController((ControllerServer) self);
                return null;
            case "shutdown":
                node.stop(isBroker);
                return null;
            case "awaitShutdown":
                return null;
            case "isShutdown":
                return !node.brokerRuns;
            case "brokerState":
                return !node.brokerRuns ? BrokerState.NOT_RUNNING : node.hasStopped() ? BrokerState.SHUTTING_DOWN : BrokerState.RUNNING;
            case "logDirFailureChannel":
                return (Answers) (n, a, m) -> n.equals("hasOfflineLogDir") ? node.isOffline((String) a[0]) : UNKNOWN;
            case "boundPort":
                return node.port((ListenerName) arguments[0]);
            case "socketServer":
                return (Answers) (n, a, m) -> n.equals("boundPort") ? (Object) node.port((ListenerName) a[0])
                    : n.equals("config") ? node.config : UNKNOWN;
            case "metadataCache":
                return cache(node.anyBroker());
            case "authorizerPlugin":
                return authorizer(node);
            case "loader":
                if (node.hasStopped()) return null;
                return (Answers) (n, a, m) -> n.equals("lastAppliedOffset") ? (Object) node.metadataOffset() : UNKNOWN;
            case "raftManager":
                return (Answers) (n, a, m) -> n.equals("client") ? quorum(node) : !n.equals("raftLog") ? UNKNOWN
                    : (Answers) (n2, a2, m2) -> !n2.equals("endOffset") ? UNKNOWN
                    : new org.apache.kafka.raft.LogOffsetMetadata(node.metadataOffset() + 1);
            case "controller":
                return controller(node);
            case "dataPlaneRequestProcessor":
                return (Answers) (n, a, m) -> switch (n) {
                    case "metadataCache" -> cache(node);
                    case "brokerId" -> node.id;
                    case "authorizerPlugin" -> authorizer(node);
                    case "isConsumerGroupProtocolEnabled" -> node.featureLevel("group.version") > 0
                        && node.config.originals().getOrDefault("group.coordinator.rebalance.protocols", "consumer").toString().contains("consumer");
                    default -> UNKNOWN;
                };
            case "groupCoordinator", "transactionCoordinator", "shareCoordinator":
                return (Answers) (n, a, m) -> n.endsWith("TopicConfigs") && !name.startsWith("share")
                    ? Map.of("cleanup.policy", "compact") : UNKNOWN;
            case "replicaManager", "logManager":
                return replicas(node);
            case "tokenCache":
                return (Answers) (n, a, m) -> n.equals("tokens") ? node.tokens() : UNKNOWN;
            case "credentialProvider":
                return node.credentials();
            case "quotaManagers", "lifecycleManager":
                throw new Internals(name);
            default:
                return UNKNOWN;
        }
    }

    private static Answers quorum(Node node) {
        return (name, arguments, method) -> name.equals("leaderAndEpoch") ? node.quorumLeader() : UNKNOWN;
    }

    private static Answers controller(Node node) {
        return (name, arguments, method) -> switch (name) {
            case "waitForReadyBrokers" -> {
                Node.await("brokers are ready", () -> node.anyBroker().view(null).getAliveBrokerNodes(Node.ANY).size() >= (int) arguments[0]);
                yield CompletableFuture.completedFuture(null);
            }
            case "findAllTopicIds", "findTopicIds" -> topicIds(node, arguments);
            case "isActive" -> node.isActiveController();
            case "curClaimEpoch" -> node.isActiveController() ? 1 : -1;
            default -> UNKNOWN;
        };
    }

    /** The controller's map of topics, from a broker that has caught up with it. */
    private static Object topicIds(Node controller, Object[] arguments) throws Exception {
        Node broker = controller.anyBroker();
        Map<String, Uuid> all = broker.view(null).topicNamesToIds();
        if (arguments.length < 2) return CompletableFuture.completedFuture(all);
        Map<String, ResultOrError<Uuid>> some = new HashMap<>();
        for (Object name : (Collection<?>) arguments[1]) if (all.containsKey(name)) some.put((String) name, new ResultOrError<>(all.get(name)));
        return CompletableFuture.completedFuture(some);
    }

    @SuppressWarnings("unchecked")
    private static Answers cache(Node node) {
        return (name, arguments, method) -> {
            if (Set.of("features", "metadataVersion", "describeClientQuotas", "describeScramCredentials", "getAliveBrokerEpoch",
                "currentImage", "getImage").contains(name)) return UNKNOWN;
            if (name.equals("config")) return node.ownSettings((ConfigResource) arguments[0]);
            if (name.equals("getTopicMetadata")) return node.topics((Set<String>) arguments[0]);
            if (name.equals("topicConfig")) return node.ownSettings(new ConfigResource(ConfigResource.Type.TOPIC, (String) arguments[0]));
            if (name.equals("groupConfig")) return node.ownSettings(new ConfigResource(ConfigResource.Type.GROUP, (String) arguments[0]));
            String topic = Set.of("numPartitions", "getLeaderAndIsr", "getPartitionLeaderEndpoint").contains(name) ? (String) arguments[0] : null;
            try {
                return method.invoke(node.view(topic), arguments);
            } catch (InvocationTargetException error) {
                throw error.getCause();
            }
        };
    }

    @SuppressWarnings("unchecked")
    private static Object authorizer(Node node) {
        if (!node.hasAuthorizer()) return Optional.empty();
        return Optional.of(Plugin.wrapInstance(Stub.of(Authorizer.class, (name, arguments, method) -> switch (name) {
            case "acls" -> node.anyBroker().acls((AclBindingFilter) arguments[0]);
            case "createAcls" -> node.anyBroker().createAcls((List<AclBinding>) arguments[1]);
            case "deleteAcls" -> node.anyBroker().deleteAcls((List<AclBindingFilter>) arguments[1]);
            default -> UNKNOWN;
        }), null, "authorizer.class.name"));
    }

    private static Answers replicas(Node node) {
        return (name, arguments, method) -> switch (name) {
            case "liveLogDirs" -> node.brokerRuns ? List.of() : node.config.logDirs().stream().map(java.io.File::new).toList();
            case "cleaner" -> (Answers) (called, given, how) -> called.equals("awaitCleaned")
                ? node.awaitCleaned((TopicPartition) given[0], (long) given[1]) : UNKNOWN;
            case "logManager" -> replicas(node);
            case "checkpointHighWatermarks" -> null;
            case "metadataCache" -> cache(node);
            case "getLog", "localLog" -> log(node, (TopicPartition) arguments[0], arguments.length > 1 && (boolean) arguments[1]);
            case "localLogOrException" -> log(node, (TopicPartition) arguments[0], false).orElseThrow();
            case "onlinePartition" -> partition(node, (TopicPartition) arguments[0]);
            case "getPartitionOrException" -> partition(node, (TopicPartition) arguments[0]).orElseThrow();
            default -> UNKNOWN;
        };
    }

    private static Optional<Partition> partition(Node node, TopicPartition it) {
        if (!node.brokerRuns) return Optional.empty();
        Callable<Boolean> leads = () -> node.view(it.topic()).getLeaderAndIsr(it.topic(), it.partition())
            .filter(state -> state.leader() == node.id).isPresent();
        return log(node, it, false).map(log -> Stub.of(Partition.class, (name, arguments, method) -> switch (name) {
            case "isLeader" -> leads.call();
            case "leaderLogIfLocal" -> leads.call() ? Optional.of(log) : Optional.empty();
            case "log" -> Optional.of(log);
            case "leaderReplicaIdOpt" -> Optional.of(node.view(it.topic()).getLeaderAndIsr(it.topic(), it.partition()).orElseThrow().leader());
            case "localLogOrException" -> log;
            case "inSyncReplicaIds" -> scala.jdk.javaapi.CollectionConverters.asScala(node.view(it.topic()).getLeaderAndIsr(it.topic(), it.partition()).orElseThrow().isr()).toSet();
            case "getLeaderEpoch" -> node.view(it.topic()).getLeaderAndIsr(it.topic(), it.partition()).orElseThrow().leaderEpoch();
            default -> UNKNOWN;
        }));
    }

    private static Optional<UnifiedLog> log(Node node, TopicPartition it, boolean isFuture) {
        return node.folder(it, isFuture).map(folder -> Stub.of(UnifiedLog.class, (name, arguments, method) -> switch (name) {
            case "config" -> {
                var topic = new ConfigResource(ConfigResource.Type.TOPIC, it.topic());
                yield new LogConfig(node.settings(topic, Set.of(1, 2, 3, 4)), node.settings(topic, Set.of(1)).stringPropertyNames());
            }
            case "roll" -> it.topic().equals("__consumer_offsets") ? node.rollOffsets() : UNKNOWN;
            case "highWatermark" -> new org.apache.kafka.storage.internals.checkpoint.OffsetCheckpointFile(
                new java.io.File(folder.getParent(), "replication-offset-checkpoint"), null).read().getOrDefault(it, 0L);
            case "dir" -> folder;
            case "parentDir" -> folder.getParent();
            case "topicPartition" -> it;
            case "renameDir" -> node.brokerRuns ? UNKNOWN : folder.renameTo(new java.io.File(folder.getParent(), (String) arguments[0]));
            case "logStartOffset" -> node.offset(it, -2, -2);
            case "logEndOffset" -> node.offset(it, -1, -2);
            case "logEndOffsetMetadata" -> new LogOffsetMetadata(node.offset(it, -1, -2));
            default -> UNKNOWN;
        }));
    }
}
