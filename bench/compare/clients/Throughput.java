// The Java client with its default settings; ../clients.ts has the program's contract.

import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Throughput {
  static final int SHARE_CONSUMERS = 2;
  static final Duration POLL = Duration.ofSeconds(1);
  static final AtomicLong count = new AtomicLong();

  public static void main(String[] args) throws InterruptedException {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    String topic = args[2];
    String group = args[3];
    Properties settings = new Properties();
    settings.put("bootstrap.servers", args[1]);
    if (args.length > 4) {
      settings.put("security.protocol", "SSL");
      settings.put("ssl.truststore.type", "PEM");
      settings.put("ssl.truststore.location", args[4]);
    }
    switch (args[0]) {
      case "produce" -> new Thread(() -> produce(settings, topic)).start();
      case "consume" -> {
        settings.put("group.id", group);
        settings.put("auto.offset.reset", "earliest");
        new Thread(() -> consume(settings, topic)).start();
      }
      case "queue" -> {
        settings.put("group.id", group);
        for (int index = 0; index < SHARE_CONSUMERS; index++) new Thread(() -> consumeShared(settings, topic)).start();
      }
      default -> throw new IllegalArgumentException(args[0]);
    }
    while (true) {
      Thread.sleep(20);
      System.out.println("progress " + System.nanoTime() / 1_000_000 + " " + count.get());
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  static void produce(Properties settings, String topic) {
    byte[][] values = new byte[4096][1024];
    Random random = new Random();
    for (byte[] value : values) random.nextBytes(value);
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    Callback onAcknowledged = (metadata, error) -> {
      if (error != null) fail(error);
      count.incrementAndGet();
    };
    while (true) {
      for (byte[] value : values) producer.send(new ProducerRecord<>(topic, value), onAcknowledged);
    }
  }

  static void consume(Properties settings, String topic) {
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) count.addAndGet(consumer.poll(POLL).count());
  }

  /** Each poll accepts the records of the one before it. */
  static void consumeShared(Properties settings, String topic) {
    var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.setAcknowledgementCommitCallback((offsets, error) -> {
      if (error != null) fail(error);
      for (var ofPartition : offsets.values()) count.addAndGet(ofPartition.size());
    });
    consumer.subscribe(List.of(topic));
    while (true) consumer.poll(POLL);
  }
}
