import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker of a share group. See clients/test_share_consumers.py for its arguments and what it does. */
public final class QueueWorker {
    public static void main(String[] arguments) throws Exception {
        int left = Integer.parseInt(arguments[3]);
        boolean explicit = arguments[4].equals("explicit");
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", arguments[0], "group.id", arguments[1], "share.acknowledgement.mode", arguments[4],
            "share.acquire.mode", arguments[5], "max.poll.records", 7, "enable.metrics.push", false);
        Map<String, Long> begun = new HashMap<>();
        try (var queue = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            queue.subscribe(List.of(arguments[2]));
            while (left > 0) {
                for (ConsumerRecord<String, String> record : queue.poll(Duration.ofMillis(200))) {
                    short count = record.deliveryCount().orElseThrow();
                    String value = record.value();
                    long since = begun.computeIfAbsent(value, v -> System.currentTimeMillis());
                    if (explicit && value.equals("slow") && System.currentTimeMillis() - since < 6000) {
                        Thread.sleep(100);
                        queue.acknowledge(record, AcknowledgeType.RENEW);
                        continue;
                    }
                    if (explicit) {
                        queue.acknowledge(record, outcome(value, count));
                    }
                    System.out.println(value + " " + count);
                    left--;
                }
                for (var error : queue.commitSync().values()) {
                    if (error.isPresent()) {
                        throw error.get();
                    }
                }
            }
        }
    }

    private static AcknowledgeType outcome(String value, short count) {
        if (value.equals("reject")) {
            return AcknowledgeType.REJECT;
        }
        return value.equals("release") && count == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }
}
