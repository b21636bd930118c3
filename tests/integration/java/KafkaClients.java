// Uses Kafka's own clients with their default settings: the admin client, the idempotent producer with each codec, a
// consumer group with each protocol, and transactions. The argument is the address of the server.

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class KafkaClients {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    static final TopicPartition PARTITION = new TopicPartition("java", 1);

    static void expect(Object got, Object wanted) {
        if (!got.equals(wanted)) {
            throw new AssertionError("got " + got + ", wanted " + wanted);
        }
    }

    static void produce(String server, String codec, int first) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", server, "compression.type", codec);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            var sent = new ArrayList<java.util.concurrent.Future<RecordMetadata>>();
            for (int number = first; number < first + 100; number++) {
                sent.add(producer.send(new ProducerRecord<>("java", 1, 1000L + number, "key", "value " + number)));
            }
            expect(sent.get(99).get().offset(), first + 99L);
        }
    }

    static void consume(String server, String protocol, int first, int count) {
        Map<String, Object> settings = Map.of("bootstrap.servers", server, "group.id", "g", "group.protocol", protocol,
            "auto.offset.reset", "earliest", "max.poll.records", 1);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("java"));
            for (int number = first; number < first + count;) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    expect(record.value(), "value " + number++);
                }
            }
            for (long offset = 50; offset < 500; offset += 100) {
                expect(consumer.offsetsForTimes(Map.of(PARTITION, 1000 + offset)).get(PARTITION).offset(), offset);
            }
        }
    }

    /** Copies records to another partition in transactions, with the offsets of a member. Every second one is aborted. */
    static void copyExactlyOnce(String server) {
        Map<String, Object> writing = Map.of("bootstrap.servers", server, "transactional.id", "copier");
        Map<String, Object> reading = Map.of("bootstrap.servers", server, "group.id", "g", "enable.auto.commit", false,
            "isolation.level", "read_committed", "auto.offset.reset", "earliest", "group.protocol", "consumer");
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("java"));
            while (consumer.assignment().isEmpty()) {
                consumer.poll(Duration.ofMillis(100));
            }
            expect(consumer.position(PARTITION), 500L);
            producer.initTransactions();
            for (int number = 0; number < 5; number++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("java", 0, "key", "copy " + number));
                producer.sendOffsetsToTransaction(Map.of(PARTITION, new OffsetAndMetadata(number)), consumer.groupMetadata());
                producer.flush();
                if (number % 2 == 0) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
            var copies = new ArrayList<String>();
            while (copies.size() < 3) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> copies.add(record.value()));
            }
            expect(copies, List.of("copy 0", "copy 2", "copy 4"));
            expect(consumer.committed(Set.of(PARTITION)).get(PARTITION).offset(), 4L);
        }
    }

    public static void main(String[] arguments) throws Exception {
        String server = arguments[0];
        try (var admin = Admin.create(Map.of("bootstrap.servers", server))) {
            admin.createTopics(List.of(new NewTopic("java", 2, (short) 1))).all().get();
            expect(admin.describeTopics(List.of("java")).allTopicNames().get().get("java").partitions().size(), 2);
            for (String codec : CODECS) {
                // The topic stores each batch with another codec, so both sides read what the other has compressed.
                String stored = CODECS.get((CODECS.indexOf(codec) + 1) % CODECS.size()).replace("none", "uncompressed");
                var change = new AlterConfigOp(new ConfigEntry("compression.type", stored), AlterConfigOp.OpType.SET);
                var topic = new ConfigResource(ConfigResource.Type.TOPIC, "java");
                admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
                produce(server, codec, 100 * CODECS.indexOf(codec));
            }
            consume(server, "classic", 0, 230);
            consume(server, "consumer", 230, 270);
            expect(admin.listConsumerGroupOffsets("g").partitionsToOffsetAndMetadata().get().get(PARTITION).offset(), 500L);
            copyExactlyOnce(server);
            expect(admin.describeConsumerGroups(List.of("g")).all().get().get("g").groupState().toString(), "Empty");
            expect(admin.listGroups().all().get().size(), 1);
            admin.deleteConsumerGroups(List.of("g")).all().get();
            admin.deleteTopics(List.of("java")).all().get();
            expect(admin.listTopics().names().get(), Set.of());
        }
        System.out.println("done");
    }
}
