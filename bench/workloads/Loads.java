import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Rounds of load from Java's clients. java_clients.py explains them. */
public class Loads {
    final int partitions = Integer.getInteger("partitions");
    final int records = Integer.getInteger("records");
    final byte[] value = System.getProperty("value").getBytes();
    final KafkaProducer<byte[], byte[]> producer;
    final List<KafkaConsumer<byte[], byte[]>> consumers = new ArrayList<>();
    String topic = "";
    long sent;

    Loads(Properties settings) {
        producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        while (consumers.size() < Integer.getInteger("consumers")) {
            consumers.add(new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer()));
        }
    }

    /** For each line "TOPIC SECONDS", runs rounds for so long, and prints their number. */
    public static void main(String[] properties) throws Exception {
        var settings = new Properties();
        settings.load(new StringReader(String.join("\n", properties)));
        var loads = new Loads(settings);
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            String[] order = line.split(" ");
            loads.use(order[0]);
            long rounds = 0, until = System.nanoTime() + (long) (1e9 * Double.parseDouble(order[1]));
            for (; rounds == 0 || System.nanoTime() < until; rounds++) {
                loads.round();
            }
            System.out.println(rounds);
        }
    }

    void use(String next) {
        if (next.equals(topic)) return;
        topic = next;
        var all = IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList();
        for (var consumer : consumers) {
            consumer.assign(all);
            all.forEach(partition -> consumer.seek(partition, 0));
        }
    }

    void round() throws Exception {
        var receipts = new ArrayList<Future<?>>();
        for (int number = 0; number < records; number++, sent++) {
            byte[] key = ("customer-" + sent % 2000).getBytes();
            receipts.add(producer.send(new ProducerRecord<>(topic, (int) (sent % partitions), key, value)));
        }
        producer.flush();
        for (var receipt : receipts) receipt.get();
        for (var consumer : consumers) {
            for (int left = records; left > 0; ) {
                int read = consumer.poll(Duration.ofMinutes(2)).count();
                if (read == 0) throw new IllegalStateException(left + " records did not arrive");
                left -= read;
            }
        }
    }
}
