// The Java client's share consumers; share-consumers.ts has the program's contract.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareConsumers {
  public static void main(String[] args) {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    for (String triple : List.of(args).subList(1, args.length)) {
      String[] parts = triple.split(",");
      new Thread(() -> consume(args[0], parts[0], parts[1], parts[2])).start();
    }
  }

  static void consume(String bootstrap, String topic, String group, String clientId) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", bootstrap,
        "group.id", group,
        "client.id", clientId,
        "share.acknowledgement.mode", "explicit");
    var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) {
      boolean isReleasing = false;
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        if (record.value().equals("13") && record.deliveryCount().orElseThrow() == 1) {
          isReleasing = true;
          System.out.println("release " + clientId + " 13");
        }
        if (!isReleasing) System.out.println("accept " + clientId + " " + record.value());
        consumer.acknowledge(record, isReleasing ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
      }
    }
  }
}
