// Checks that a late request does not change a later transaction. A proxy holds back one request of Kafka's producer,
// which repeats it. The proxy delivers the request during the next transaction. The argument is the server's address.

import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.serialization.*;

public class KafkaLateRequests {
    static final TopicPartition PARTITION = new TopicPartition("late", 0);

    static class Proxy {
        final URI server;
        final ServerSocket listener;
        /** The API whose next request is held back. */
        volatile ApiKeys wanted;
        volatile Callable<byte[]> delivery;

        Proxy(String address) throws IOException {
            server = URI.create("kafka://" + address);
            listener = new ServerSocket(0, 50, InetAddress.getByName(server.getHost()));
            repeat(() -> {
                Socket client = listener.accept(), broker = new Socket(server.getHost(), server.getPort());
                return repeat(() -> forward(client, broker));
            });
        }

        /** Repeats a step in a new thread, until it returns false or its connection ends. */
        static boolean repeat(Callable<Boolean> step) {
            var thread = new Thread(() -> {
                try {
                    while (step.call()) {}
                } catch (Exception closed) {}
            });
            thread.setDaemon(true);
            thread.start();
            return true;
        }

        boolean forward(Socket client, Socket broker) throws Exception {
            byte[] request = read(client);
            Callable<byte[]> exchange = () -> read(write(broker, request));
            if (ApiKeys.forId(ByteBuffer.wrap(request).getShort()) == wanted) {
                wanted = null;
                delivery = exchange;
                return false;
            }
            // The producer must learn only the address of the proxy.
            String response = new String(exchange.call(), StandardCharsets.ISO_8859_1);
            response = response.replace(encodeAddress(server.getPort()), encodeAddress(listener.getLocalPort()));
            write(client, response.getBytes(StandardCharsets.ISO_8859_1));
            return true;
        }

        String encodeAddress(int port) {
            return server.getHost() + "\0\0" + (char) (port >> 8) + (char) (port & 255);
        }

        /** Sends the request that was held back, and waits for its response. */
        void deliver() throws Exception {
            Objects.requireNonNull(delivery, "no request was held back").call();
            delivery = null;
        }

        static byte[] read(Socket socket) throws IOException {
            var input = new DataInputStream(socket.getInputStream());
            return input.readNBytes(input.readInt());
        }

        static Socket write(Socket socket, byte[] message) throws IOException {
            socket.getOutputStream().write(ByteBuffer.allocate(4 + message.length).putInt(message.length).put(message).array());
            return socket;
        }
    }

    static void send(Producer<String, String> producer, String value) throws Exception {
        producer.send(new ProducerRecord<>(PARTITION.topic(), 0, "key", value)).get();
    }

    public static void main(String[] arguments) throws Exception {
        var proxy = new Proxy(arguments[0]);
        Map<String, Object> writing = Map.of("bootstrap.servers", proxy.server.getHost() + ":" + proxy.listener.getLocalPort(),
            "transactional.id", "late", "request.timeout.ms", 1000);
        Map<String, Object> reading = Map.of("bootstrap.servers", arguments[0], "group.id", "g", "enable.auto.commit", false,
            "isolation.level", "read_committed", "auto.offset.reset", "earliest", "fetch.max.wait.ms", 20);
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(PARTITION));
            producer.initTransactions();
            // The transactions commit and abort in turn. Each one gets a late request of the transaction before it.
            ApiKeys[] held = {ApiKeys.END_TXN, ApiKeys.END_TXN, ApiKeys.PRODUCE, ApiKeys.TXN_OFFSET_COMMIT, null};
            for (int number = 0; number < held.length; number++) {
                producer.beginTransaction();
                send(producer, number + " before");
                if (number > 0) {
                    proxy.deliver();
                }
                proxy.wanted = held[number];
                send(producer, number + " after");
                if (held[number] != null) {
                    producer.sendOffsetsToTransaction(Map.of(PARTITION, new OffsetAndMetadata(number)), consumer.groupMetadata());
                }
                if (number % 2 == 0) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
            var seen = new ArrayList<String>();
            consumer.seek(PARTITION, 0);
            while (!seen.contains("4 after")) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> seen.add(record.value()));
            }
            seen.add("offset " + consumer.committed(Set.of(PARTITION)).get(PARTITION).offset());
            if (!seen.equals(List.of("0 before", "0 after", "2 before", "2 after", "4 before", "4 after", "offset 2"))) {
                throw new AssertionError("the consumer sees " + seen);
            }
        }
        System.out.println("done");
    }
}
