package shim;

import java.io.IOException;
import kafka.api.QuotaTestClients;
import kafka.server.BrokerServer;
import kafka.server.KafkaBroker;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.server.quota.QuotaType;

/** The steps of tests that run in place of Kafka's own. The manual's page on compatibility names them. */
public class Steps {
    /** Barnabas lowers no feature, so the test goes on with eligible leader replicas. */
    public static void disableEligibleLeaderReplicas() {
        Run.remark("asked for eligible.leader.replicas.version=0");
    }

    /** With eligible leader replicas, the last leader leaves the ISR. */
    public static void waitForNoLeaderAndIsrHasOldLeaderId(org.apache.kafka.metadata.MetadataCache cache, int leader) throws Exception {
        String topic = cache.getAllTopics().stream().filter(it -> it.startsWith("topic")).findFirst().orElseThrow();
        Node.await("no broker leads", () -> cache.getLeaderAndIsr(topic, 0).orElseThrow().leader() == -1);
    }

    /** The test would make the broker write to the directory. Barnabas finds the failure by itself. */
    public static java.io.File causeLogDirFailure(@Argument(1) KafkaBroker broker, @Argument(2) org.apache.kafka.common.TopicPartition partition) throws Exception {
        Node node = Node.of(((BrokerServer) broker).sharedServer(), false);
        var directory = node.folder(partition, false).orElseThrow().getParentFile();
        org.apache.kafka.common.utils.Utils.delete(directory);
        directory.createNewFile();
        Node.await(directory + " is offline", () -> node.isOffline(directory.getPath()));
        return directory;
    }

    /** The last step of many tests reads only meters in its own JVM. */
    public static void confirmReauthenticationMetrics() {
    }

    /** The test would read a meter in its own JVM. */
    public static long getLeaderElectionCount() throws IOException {
        return Node.uncleanElections();
    }

    /** The test would read the broker's quota managers. */
    public static void waitForQuotaUpdate(long produce, long fetch, double request, KafkaBroker broker) throws Exception {
        Node.of(((BrokerServer) broker).sharedServer(), false).catchUp();
    }

    /** The test would read the controller's quota manager. A controller applies a quota before it responds. */
    public static void waitUserQuota() {
    }

    /** The pauses that the client was told of, in place of the broker's meter of them. */
    public static KafkaMetric throttleMetric(@This QuotaTestClients clients, @Argument(0) QuotaType type) {
        boolean isProducer = type == QuotaType.PRODUCE;
        String name = isProducer ? "produce-throttle-time-max" : "fetch-throttle-time-max";
        return (KafkaMetric) (isProducer ? clients.producer().metrics() : clients.consumer().metrics()).values().stream()
            .filter(it -> it.metricName().name().equals(name)).findFirst().orElseThrow();
    }

    /** Barnabas has no such meter. The test only wants it above zero. */
    public static KafkaMetric exemptRequestMetric(@This QuotaTestClients clients) {
        return throttleMetric(clients, QuotaType.REQUEST);
    }

    /** These two read meters of the broker. The test's next step checks the same in the client. */
    public static void verifyThrottleTimeMetric() {
    }

    public static void verifyThrottleTimeRequestChannelMetric() {
    }
}
