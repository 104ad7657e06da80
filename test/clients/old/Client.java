// The commands of suite.ts for Kafka's Java client of 0.10.

import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Client {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
    config.put("bootstrap.servers", args[1]);
    int count = Integer.parseInt(args[3]);
    if (args[0].equals("produce")) {
      for (var codec : List.of(args).subList(4, args.length)) produce(config, args[2], count, codec);
    } else {
      consume(config, args[2], count, args[0].equals("group"));
    }
  }

  static void produce(Properties config, String topic, int count, String codec) throws Exception {
    config.put("compression.type", codec);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      var sent = new ArrayList<Future<?>>();
      for (int index = 0; index < count; index++) {
        sent.add(producer.send(new ProducerRecord<>(topic, codec + "-" + index)));
      }
      for (var result : sent) result.get();
    }
  }

  static void consume(Properties config, String topic, int count, boolean isMember) {
    config.put("auto.offset.reset", "earliest");
    if (isMember) config.put("group.id", topic);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      if (isMember) consumer.subscribe(List.of(topic));
      else consumer.assign(List.of(new TopicPartition(topic, 0)));
      while (count > 0) {
        for (var record : consumer.poll(1000)) {
          System.out.println("read " + record.offset() + " " + record.value());
          count--;
        }
      }
    }
  }
}
