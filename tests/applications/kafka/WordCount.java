// Counts the words in the topic `lines` with Kafka Streams, exactly once. Writes the counts to the topic `counts`.
// The argument is the address of a server. Each run begins without local state, so it restores that from the changelog.

import java.nio.file.Files;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;

public class WordCount {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.putAll(Map.of(
            "bootstrap.servers", arguments[0],
            "application.id", "word-count",
            "processing.guarantee", "exactly_once_v2",
            "state.dir", Files.createTempDirectory("word-count").toString(),
            "session.timeout.ms", 6000,
            "topic.max.compaction.lag.ms", 1000,
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class));
        var builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        new KafkaStreams(builder.build(), settings).start();
    }
}
