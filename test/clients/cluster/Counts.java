// An exactly-once Streams application that counts its own input by key: `Counts BOOTSTRAP STATE_DIR STOP_FILE`.
// It prints `counted N` as committed results arrive. Each key's results must be 1, 2, 3 and so on. Once STOP_FILE
// exists the input ends, and the program exits with 0 when every input record has been counted.

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

final class Counts {
    private static final int KEYS = 12;

    public static void main(String[] args) throws Exception {
        startCounting(args[0], args[1]);
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", args[0],
            "group.id", "results",
            "isolation.level", "read_committed",
            "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new LongDeserializer());
        consumer.subscribe(List.of("counts"));
        var sendError = new AtomicReference<Exception>();
        Map<String, Long> counts = new HashMap<>();
        Map<Integer, Long> nextOffsets = new HashMap<>();
        long sent = 0;
        long counted = 0;
        while (!Files.exists(Path.of(args[2])) || counted < sent) {
            if (sendError.get() != null) fail("an input record was not written: " + sendError.get());
            if (!Files.exists(Path.of(args[2]))) {
                producer.send(new ProducerRecord<>("events", "key" + sent++ % KEYS, "event"), (place, error) -> {
                    if (error != null) sendError.set(error);
                });
            }
            for (var record : consumer.poll(Duration.ofMillis(30))) {
                // This consumer is at-least-once: after a rebalance it may read an offset again.
                if (record.offset() < nextOffsets.getOrDefault(record.partition(), 0L)) continue;
                nextOffsets.put(record.partition(), record.offset() + 1);
                long expected = counts.merge(record.key(), 1L, Long::sum);
                if (record.value() != expected) fail(record.key() + " is at " + record.value() + ", not " + expected);
                System.out.println("counted " + ++counted);
            }
        }
        for (int key = 0; key < KEYS; key++) {
            long expected = (sent + KEYS - 1 - key) / KEYS;
            if (counts.get("key" + key) != expected) fail("key" + key + " was sent " + expected + " times: " + counts);
        }
        System.exit(0);
    }

    private static void startCounting(String bootstrap, String stateDir) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("events", Consumed.with(Serdes.String(), Serdes.String()))
            .groupByKey()
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("totals")).withCachingDisabled())
            .toStream()
            .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
        Properties config = new Properties();
        config.put("application.id", "counting");
        config.put("bootstrap.servers", bootstrap);
        config.put("state.dir", stateDir);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("commit.interval.ms", 200);
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler((error) -> {
            fail("the stream thread has died: " + error + ", " + error.getCause());
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }

    private static void fail(String reason) {
        System.out.println(reason);
        Runtime.getRuntime().halt(1);
    }
}
