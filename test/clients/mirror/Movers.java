// Java clients that move between clusters: `Movers DIR TOPIC PARTITIONS`. They print what ../cluster/history.ts reads.
//
// The files DIR/producers and DIR/consumers hold an address, or nothing for a pause. When its file changes, a client
// finishes its work, closes, prints `closed`, and is replaced by a new one.

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

final class Movers {
    private static String topic;
    private static int partitions;
    private static int recordNumber;
    private static int transactionNumber;

    interface Client {
        void run(Map<String, Object> config, Callable<Boolean> stays) throws Exception;
    }

    public static void main(String[] args) {
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        follow(Path.of(args[0], "producers"), Movers::produce);
        follow(Path.of(args[0], "producers"), Movers::transact);
        follow(Path.of(args[0], "consumers"), Movers::consume);
    }

    private static void follow(Path file, Client client) {
        new Thread(() -> {
            try {
                for (; ; Thread.sleep(50)) {
                    String address = Files.readString(file);
                    if (address.isEmpty()) continue;
                    client.run(
                        new HashMap<>(Map.of("bootstrap.servers", address)),
                        () -> Files.readString(file).equals(address));
                    System.out.println("closed");
                }
            } catch (Exception error) {
                error.printStackTrace();
                System.exit(1);
            }
        }).start();
    }

    private static ProducerRecord<String, String> recordOf(String name, int partition, int number) {
        var record = new ProducerRecord<>(name, partition, "key" + number, String.valueOf(number));
        record.headers().add("trace", ("trace" + number).getBytes()).add("absent", null);
        return record;
    }

    /** No send may fail, because the delivery timeout is longer than any fault. */
    private static void produce(Map<String, Object> config, Callable<Boolean> stays) throws Exception {
        config.putAll(Map.of("delivery.timeout.ms", 900_000, "compression.type", "lz4"));
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (; stays.call(); Thread.sleep(50)) {
                int number = ++recordNumber;
                producer.send(recordOf(topic, number % partitions, number), (place, error) ->
                    System.out.println(error != null
                        ? "failed " + number + ": " + error
                        : "ack " + place.partition() + " " + place.offset() + " " + number));
            }
        }
    }

    /** After an error the outcome is unknown, and a new producer resolves the transaction. */
    private static void transact(Map<String, Object> config, Callable<Boolean> stays) throws Exception {
        config.putAll(Map.of("transactional.id", topic, "transaction.timeout.ms", 15_000));
        for (; ; Thread.sleep(100)) {
            var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            try {
                for (producer.initTransactions(); stays.call(); ) {
                    int number = ++transactionNumber;
                    producer.beginTransaction();
                    for (int partition = 0; partition < partitions; partition++) {
                        producer.send(recordOf(topic + "-transactions", partition, number));
                    }
                    producer.flush();
                    // A fault should meet an open transaction.
                    Thread.sleep(100);
                    if (number % 3 == 0) producer.abortTransaction();
                    else producer.commitTransaction();
                    System.out.println((number % 3 == 0 ? "aborted " : "committed ") + number);
                }
                return;
            } catch (KafkaException error) {
                System.out.println("error: transaction: " + error + ", " + error.getCause());
            } finally {
                producer.close(Duration.ZERO);
            }
        }
    }

    private static void consume(Map<String, Object> config, Callable<Boolean> stays) throws Exception {
        config.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest", "enable.auto.commit", false));
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            for (; stays.call(); Thread.sleep(200)) {
                try {
                    var records = consumer.poll(Duration.ofMillis(200));
                    records.forEach((one) ->
                        System.out.println("read " + one.partition() + " " + one.offset() + " " + one.value()));
                    if (records.isEmpty()) continue;
                    consumer.commitSync(records.nextOffsets());
                    records.nextOffsets().forEach((partition, next) ->
                        System.out.println("commit " + partition.partition() + " " + next.offset()));
                } catch (KafkaException error) {
                    System.out.println("error: consumer: " + error);
                }
            }
        }
    }
}
