import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Writes numbers with Flink's sink, its names of the kind POOLING, and its default timeout. The job fails twice in between. */
public class ExactlyOnce {
    static final int COUNT = 20_000;
    static final AtomicInteger FAILURES = new AtomicInteger();

    static class Failing implements MapFunction<Long, String> {
        @Override
        public String map(Long number) throws Exception {
            Thread.sleep(number % 2);
            if (number == 7000L * (FAILURES.get() + 1)) {
                throw new IllegalStateException("failure " + FAILURES.incrementAndGet());
            }
            return number.toString();
        }
    }

    public static void main(String[] addresses) throws Exception {
        String servers = String.join(",", addresses);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
            admin.createTopics(List.of(new NewTopic("numbers", 1, (short) addresses.length))).all().get();
        }
        var settings = Map.of("restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "2");
        var job = StreamExecutionEnvironment.createLocalEnvironment(1, Configuration.fromMap(settings));
        job.enableCheckpointing(500);
        var records = KafkaRecordSerializationSchema.<String>builder().setTopic("numbers").setValueSerializationSchema(new SimpleStringSchema());
        job.fromSequence(1, COUNT).map(new Failing()).sinkTo(KafkaSink.<String>builder()
                .setBootstrapServers(servers)
                .setRecordSerializer(records.build())
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink")
                .setTransactionNamingStrategy(TransactionNamingStrategy.POOLING)
                .build());
        job.execute();

        Map<String, Object> reading = Map.of("bootstrap.servers", servers, "isolation.level", "read_committed");
        List<Long> found = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition("numbers", 0);
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> found.add(Long.parseLong(record.value())));
            }
            System.out.println(found.size() + " committed records in " + end + " offsets, after " + FAILURES + " failures");
        }
        if (FAILURES.get() != 2 || !found.equals(LongStream.rangeClosed(1, COUNT).boxed().toList())) {
            throw new AssertionError("records are missing or repeated");
        }
        System.out.println("done");
        System.exit(0);
    }
}
