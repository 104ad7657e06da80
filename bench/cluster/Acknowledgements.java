// Kafka's Java producer, sending 100 records a second to each of three partitions: `BOOTSTRAP TOPIC [key=value …]`.
// For each acknowledgement it prints the partition, and the milliseconds since that partition's previous one.

import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

final class Acknowledgements {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        for (int index = 2; index < args.length; index++) config.put(args[index].split("=")[0], args[index].split("=")[1]);
        var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        long[] previous = new long[3];
        for (; ; Thread.sleep(10)) {
            for (int partition = 0; partition < previous.length; partition++) {
                producer.send(new ProducerRecord<>(args[1], partition, null, new byte[100]), (place, error) -> {
                    if (error != null) {
                        System.out.println("error: " + error);
                        return;
                    }
                    long now = System.nanoTime();
                    long since = previous[place.partition()] == 0 ? now : previous[place.partition()];
                    previous[place.partition()] = now;
                    System.out.println("ack " + place.partition() + " " + (now - since) / 1_000_000);
                });
            }
        }
    }
}
