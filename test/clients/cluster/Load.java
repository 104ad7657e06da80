// The Java load client; history.ts has its contract.

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

final class Load {
    private static final Map<String, Object> COMMON = new HashMap<>();
    private static String topic;
    private static int partitions;

    interface Task {
        void run() throws Exception;
    }

    public static void main(String[] args) {
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        COMMON.put("bootstrap.servers", args[0]);
        // A frozen broker holds a client for these timeouts, whatever the cluster does.
        COMMON.put("request.timeout.ms", 3000);
        COMMON.put("socket.connection.setup.timeout.ms", 2000);
        COMMON.put("socket.connection.setup.timeout.max.ms", 4000);
        if (args.length > 3) {
            COMMON.put("security.protocol", "SASL_SSL");
            COMMON.put("sasl.mechanism", "SCRAM-SHA-256");
            COMMON.put("ssl.truststore.type", "PEM");
            COMMON.put("ssl.truststore.location", args[3]);
            String login = "org.apache.kafka.common.security.scram.ScramLoginModule required";
            COMMON.put("sasl.jaas.config", "%s username=\"%s\" password=\"%s\";".formatted(login, args[4], args[5]));
        }
        for (Task task : List.<Task>of(Load::produce, Load::transact, Load::consume, Load::share)) {
            new Thread(() -> {
                try {
                    task.run();
                } catch (Exception error) {
                    error.printStackTrace();
                    System.exit(1);
                }
            }).start();
        }
    }

    private static Map<String, Object> config(Map<String, Object> own) {
        Map<String, Object> all = new HashMap<>(COMMON);
        all.putAll(own);
        return all;
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> own) {
        return new KafkaProducer<>(config(own), new StringSerializer(), new StringSerializer());
    }

    private static void print(String kind, ConsumerRecords<String, String> records) {
        records.forEach((one) -> System.out.println(kind + " " + one.partition() + " " + one.offset() + " " + one.value()));
    }

    /** No send may fail, because the delivery timeout is longer than any fault. */
    private static void produce() throws InterruptedException {
        Map<String, Object> own = new HashMap<>(Map.of("delivery.timeout.ms", 900_000));
        // The producer learns of a new leader while it still waits for a response from the old one.
        own.put("metadata.max.age.ms", 500);
        if (Boolean.getBoolean("one.in.flight")) own.put("max.in.flight.requests.per.connection", 1);
        var producer = producer(own);
        for (int number = 1; ; number++) {
            String value = String.valueOf(number);
            producer.send(new ProducerRecord<>(topic, number % partitions, null, value), (place, error) ->
                System.out.println(error != null
                    ? "failed " + value + ": " + error
                    : "ack " + place.partition() + " " + place.offset() + " " + value));
            Thread.sleep(50);
        }
    }

    /** After an error the outcome is unknown, and a new producer resolves the transaction. */
    private static void transact() throws InterruptedException {
        for (int number = 0; ; Thread.sleep(100)) {
            var producer = producer(Map.of("transactional.id", topic));
            try {
                producer.initTransactions();
                for (; ; Thread.sleep(200)) {
                    String value = String.valueOf(++number);
                    producer.beginTransaction();
                    for (int partition = 0; partition < partitions; partition++) {
                        producer.send(new ProducerRecord<>(topic + "-transactions", partition, null, value));
                    }
                    if (number % 5 == 0) {
                        producer.flush();
                        producer.abortTransaction();
                        System.out.println("aborted " + value);
                    } else {
                        producer.commitTransaction();
                        System.out.println("committed " + value);
                    }
                }
            } catch (KafkaException error) {
                System.out.println("error: transaction " + number + ": " + error + ", " + error.getCause());
                producer.close(Duration.ZERO);
            }
        }
    }

    private static void consume() throws InterruptedException {
        Map<String, Object> own = Map.of(
            "group.id", topic, "group.protocol", "consumer", "auto.offset.reset", "earliest", "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(config(own), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        for (; ; Thread.sleep(300)) {
            try {
                var records = consumer.poll(Duration.ofSeconds(1));
                print("read", records);
                if (records.isEmpty()) continue;
                consumer.commitSync(records.nextOffsets());
                records.nextOffsets().forEach((partition, next) ->
                    System.out.println("commit " + partition.partition() + " " + next.offset()));
            } catch (KafkaException error) {
                System.out.println("error: consumer: " + error);
            }
        }
    }

    private static void share() throws InterruptedException, ExecutionException {
        String group = topic + "-share";
        try (Admin admin = Admin.create(config(Map.of("request.timeout.ms", 30_000)))) {
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            var resource = new ConfigResource(ConfigResource.Type.GROUP, group);
            admin.incrementalAlterConfigs(Map.of(resource, List.of(earliest))).all().get();
        }
        var consumer =
            new KafkaShareConsumer<>(config(Map.of("group.id", group)), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        for (; ; Thread.sleep(300)) {
            try {
                print("shared", consumer.poll(Duration.ofSeconds(1)));
            } catch (KafkaException error) {
                System.out.println("error: share consumer: " + error);
            }
        }
    }
}
