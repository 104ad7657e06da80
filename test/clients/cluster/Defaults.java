// Java clients with their default timeouts and retries, on the topics `plain`, `transactions` and `open`. A producer
// writes numbers, another commits each number in a transaction, and a group reads all topics. A third producer keeps
// one transaction open until the file `args[2]` exists. Any error is printed as `failed`.

import java.io.FileReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

final class Defaults {
    private static final Properties COMMON = new Properties();

    interface Task {
        void run() throws Exception;
    }

    /** The arguments are the bootstrap servers, a properties file with the login, and the file that ends `open`. */
    public static void main(String[] args) throws Exception {
        COMMON.put("bootstrap.servers", args[0]);
        COMMON.load(new FileReader(args[1]));
        for (Task task : List.<Task>of(Defaults::produce, Defaults::transact, Defaults::consume, () -> hold(args[2]))) {
            new Thread(() -> {
                try {
                    task.run();
                } catch (Exception error) {
                    System.out.println("failed " + error + ", " + error.getCause());
                }
            }).start();
        }
    }

    private static Properties config(Map<String, Object> own) {
        Properties all = new Properties();
        all.putAll(COMMON);
        all.putAll(own);
        return all;
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> own) {
        return new KafkaProducer<>(config(own), new StringSerializer(), new StringSerializer());
    }

    private static void produce() throws InterruptedException {
        var producer = producer(Map.of());
        for (int number = 0; ; number++, Thread.sleep(50)) {
            String value = String.valueOf(number);
            producer.send(new ProducerRecord<>("plain", number % 3, null, value), (place, error) ->
                System.out.println(error == null ? "written plain-" + place.partition() + " " + value : "failed " + error));
        }
    }

    private static void transact() throws InterruptedException {
        var producer = producer(Map.of("transactional.id", "transactions"));
        producer.initTransactions();
        for (int number = 0; ; number++, Thread.sleep(300)) {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("transactions", 0, null, String.valueOf(number)));
            producer.commitTransaction();
            System.out.println("written transactions-0 " + number);
        }
    }

    /** This transaction lasts for the whole test, so it needs a longer timeout. */
    private static void hold(String endFile) throws Exception {
        var producer = producer(Map.of("transactional.id", "open", "transaction.timeout.ms", 900_000));
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("open", 0, null, "0")).get();
        System.out.println("opened");
        while (!Files.exists(Path.of(endFile))) Thread.sleep(100);
        producer.commitTransaction();
        System.out.println("written open-0 0");
    }

    private static void consume() {
        var config = config(Map.of("group.id", "readers", "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("plain", "transactions", "open"));
        for (; ; ) {
            for (var one : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("read " + one.topic() + "-" + one.partition() + " " + one.value());
            }
        }
    }
}
