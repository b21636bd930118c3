// Tests share groups with Kafka's share consumer. The argument has the addresses of three nodes. The program prints the
// id of the broker that must be killed, and waits for a line of input.

import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

public class KafkaShareGroups {
    static String address;
    static Admin admin;

    static void expect(Object found, Object wanted, String what) {
        if (!found.equals(wanted)) throw new AssertionError(what + ": " + found + " instead of " + wanted);
    }

    static void soon(String what, Callable<Boolean> isDone) throws Exception {
        long deadline = System.nanoTime() + 60_000_000_000L;
        while (!isDone.call()) if (System.nanoTime() > deadline) throw new AssertionError("timed out: " + what);
    }

    static void fails(KafkaFuture<?> future, Class<?> error) throws Exception {
        try {
            future.get();
            throw new AssertionError("no " + error);
        } catch (java.util.concurrent.ExecutionException thrown) {
            expect(thrown.getCause().getClass(), error, "error");
        }
    }

    /** Creates a topic with one partition, and a share group of the same name that reads it from its beginning. */
    static void create(String name, String... configs) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, 1, (short) 3))).all().get();
        var changes = Stream.concat(Stream.of("auto.offset.reset=earliest"), Stream.of(configs)).map(text -> text.split("="))
            .map(parts -> new AlterConfigOp(new ConfigEntry("share." + parts[0], parts[1]), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), changes)).all().get();
    }

    static Producer<String, String> producer(Map<String, Object> options) {
        var all = new HashMap<>(options);
        all.put("bootstrap.servers", address);
        return new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
    }

    static void produce(String topic, int count) {
        try (var producer = producer(Map.of())) {
            for (int number = 0; number < count; number++) producer.send(new ProducerRecord<>(topic, "" + number));
        }
    }

    static ShareConsumer<String, String> member(String name) {
        Map<String, Object> options = Map.of("bootstrap.servers", address, "group.id", name, "max.poll.records", 10,
            "share.acknowledgement.mode", "explicit", "fetch.max.wait.ms", 50);
        var member = new KafkaShareConsumer<>(options, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(name));
        return member;
    }

    /** Polls once. Afterwards, the member may go on fetching in the background until it has acquired further records. */
    static List<ConsumerRecord<String, String>> poll(ShareConsumer<String, String> member) {
        return StreamSupport.stream(member.poll(Duration.ofMillis(100)).spliterator(), false).toList();
    }

    static List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> member) throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        soon("records arrive", () -> records.addAll(poll(member)));
        return records;
    }

    /** Returns the offset of each record with the number of its deliveries. */
    static String show(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(record -> record.offset() + ":" + record.deliveryCount().get()).collect(Collectors.joining(" "));
    }

    /** Acknowledges records, with the types in turn. Returns the errors. */
    static List<?> finish(ShareConsumer<String, String> member, List<ConsumerRecord<String, String>> records, AcknowledgeType... types) {
        for (int nth = 0; nth < records.size(); nth++) member.acknowledge(records.get(nth), types[nth % types.length]);
        return member.commitSync().values().stream().flatMap(Optional::stream).map(Object::getClass).toList();
    }

    static String progress(String name) throws Exception {
        var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name).get();
        return offsets.values().stream().map(own -> own.startOffset() + " lag " + own.lag().get()).collect(Collectors.joining());
    }

    static void membersSplitOnePartition() throws Exception {
        create("split");
        produce("split", 200);
        var seen = new ArrayList<Long>();
        try (var one = member("split"); var other = member("split")) {
            for (int round = 0; round < 8; round++) {
                List<ConsumerRecord<String, String>> first = next(one), second = next(other);
                Stream.concat(first.stream(), second.stream()).forEach(record -> seen.add(Long.parseLong(record.value())));
                expect(List.of(finish(other, second, AcknowledgeType.ACCEPT), finish(one, first, AcknowledgeType.ACCEPT)),
                    List.of(List.of(), List.of()), "errors");
            }
            // A member may have fetched ahead, so the last records need not come in turn.
            soon("all records arrive", () -> {
                for (var member : List.of(one, other)) {
                    var records = poll(member);
                    records.forEach(record -> seen.add(Long.parseLong(record.value())));
                    expect(finish(member, records, AcknowledgeType.ACCEPT), List.of(), "errors");
                }
                return seen.size() >= 200;
            });
            expect(seen.stream().sorted().toList(), LongStream.range(0, 200).boxed().toList(), "each record comes once");
            var described = admin.describeShareGroups(List.of("split")).all().get().get("split");
            expect(List.of(described.groupState(), described.members().size()), List.of(GroupState.STABLE, 2), "description");
            fails(admin.deleteShareGroups(List.of("split")).all(), GroupNotEmptyException.class);
        }
        soon("the group is at the end", () -> progress("split").equals("200 lag 0"));
        admin.alterShareGroupOffsets("split", Map.of(new TopicPartition("split", 0), 198L)).all().get();
        try (var member = member("split")) {
            expect(show(next(member)), "198:1 199:1", "records after a reset");
        }
        admin.deleteShareGroupOffsets("split", Set.of("split")).all().get();
        expect(progress("split"), "", "deleted offsets");
        admin.deleteShareGroups(List.of("split")).all().get();
        fails(admin.describeShareGroups(List.of("split")).all(), GroupIdNotFoundException.class);
    }

    static void recordsComeAgainAfterTheirLock() throws Exception {
        create("again", "record.lock.duration.ms=2000");
        produce("again", 3);
        try (var slow = member("again"); var other = member("again")) {
            var kept = next(slow);
            var expired = next(other);
            expect(finish(slow, kept, AcknowledgeType.ACCEPT), List.of(InvalidRecordStateException.class), "a late acknowledgement");
            // The slow member may have got the second delivery too, in the background.
            var second = "0:2 1:2 2:2";
            expect(show(expired), show(poll(slow)).equals(second) ? "0:3 1:3 2:3" : second, "records whose lock has ended");
        }
    }

    static void releasedRecordsComeAgain() throws Exception {
        create("released", "delivery.count.limit=3");
        produce("released", 3);
        try (var member = member("released")) {
            finish(member, next(member), AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT);
            for (var delivery : List.of("1:2", "1:3")) {
                var released = next(member);
                expect(show(released), delivery, "the released record");
                finish(member, released, AcknowledgeType.RELEASE);
            }
            soon("the limit of deliveries finishes the record", () -> progress("released").equals("3 lag 0"));
        }
    }

    static void abortedRecordsAreSkipped() throws Exception {
        create("committed", "isolation.level=read_committed");
        try (var producer = producer(Map.of("transactional.id", "t")); var member = member("committed")) {
            producer.initTransactions();
            for (boolean commits : new boolean[] {false, true}) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("committed", "" + commits)).get();
                if (commits) producer.commitTransaction(); else producer.abortTransaction();
            }
            expect(next(member).stream().map(ConsumerRecord::value).toList(), List.of("true"), "committed records");
        }
    }

    static void unacknowledgedRecordsSurviveTheirNode() throws Exception {
        create("jobs", "record.lock.duration.ms=600000");
        produce("jobs", 4);
        try (var first = member("jobs"); var second = member("jobs")) {
            var records = next(first);
            first.acknowledge(records.get(1));
            first.acknowledge(records.get(3));
            expect(finish(first, List.of()), List.of(), "errors");
            var topic = admin.describeTopics(List.of("jobs")).allTopicNames().get().get("jobs");
            System.out.println("leader " + topic.partitions().get(0).leader().id());
            System.in.read();
            // Closing keeps the background fetch of this member from acquiring the records again at the new leader.
            first.close(Duration.ZERO);
            var again = next(second);
            expect(again.stream().map(ConsumerRecord::offset).toList(), List.of(0L, 2L), "records after the kill");
            expect(finish(second, again, AcknowledgeType.ACCEPT), List.of(), "errors");
            soon("the group is at the end", () -> progress("jobs").equals("4 lag 0"));
        }
    }

    public static void main(String[] arguments) throws Exception {
        address = arguments[0];
        try (var opened = admin = Admin.create(Map.of("bootstrap.servers", address))) {
            membersSplitOnePartition();
            recordsComeAgainAfterTheirLock();
            releasedRecordsComeAgain();
            abortedRecordsAreSkipped();
            unacknowledgedRecordsSurviveTheirNode();
        }
        System.out.println("done");
    }
}
