// Kafka's Java client and tools in one JVM. Standard input has the tools to run, as lines of tab-separated words
// (`tool`, a main class, its arguments), and then the logins of cases.ts.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.Exit;

public class Logins {
  static final String SECURITY = "org.apache.kafka.common.security.";

  static int exitCode;

  public static void main(String[] arguments) throws Exception {
    // A tool exits as its last action, so returning from the exit is harmless.
    Exit.setExitProcedure((code, message) -> exitCode = code);
    System.setErr(System.out);
    List<Thread> threads = new ArrayList<>();
    for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
      String[] words = line.split("\t");
      if (words[0].equals("tool")) {
        runTool(words[1], Arrays.copyOfRange(words, 2, words.length));
        continue;
      }
      Map<String, String> login = new HashMap<>();
      for (String word : words) login.put(word.split("=", 2)[0], word.split("=", 2)[1]);
      threads.add(new Thread(() -> attempt(login)));
    }
    for (Thread thread : threads) thread.start();
    for (Thread thread : threads) thread.join();
    System.exit(0);
  }

  static void runTool(String mainClass, String[] arguments) throws Exception {
    exitCode = 0;
    Class.forName(mainClass).getMethod("main", String[].class).invoke(null, (Object) arguments);
    System.out.println("\ntool ended with " + exitCode);
  }

  static void attempt(Map<String, String> login) {
    String name = login.get("name");
    try (var producer = new KafkaProducer<>(propertiesOf(login), new StringSerializer(), new StringSerializer())) {
      for (int index = 0; index < Integer.parseInt(login.get("count")); index++) {
        if (index > 0) Thread.sleep(500);
        producer.send(new ProducerRecord<String, String>(login.get("topic"), name)).get();
      }
      System.out.println("accepted " + name);
    } catch (Exception error) {
      System.out.println("refused " + name + " " + error + " " + error.getCause());
    }
  }

  static Map<String, Object> propertiesOf(Map<String, String> login) {
    Map<String, Object> properties = new HashMap<>();
    properties.put("bootstrap.servers", "127.0.0.1:" + login.get("port"));
    properties.put("security.protocol", login.get("protocol"));
    properties.put("max.block.ms", login.get("timeoutMs"));
    properties.put("reconnect.backoff.ms", "1000");
    properties.put("ssl.truststore.type", "PEM");
    properties.put("ssl.truststore.location", login.get("trusted"));
    if (login.containsKey("identity")) {
      properties.put("ssl.keystore.type", "PEM");
      properties.put("ssl.keystore.location", login.get("identity"));
    }
    String mechanism = login.get("mechanism");
    if (mechanism == null) return properties;
    properties.put("sasl.mechanism", mechanism);
    if (mechanism.equals("OAUTHBEARER")) {
      properties.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
      properties.put("sasl.oauthbearer.token.endpoint.url", "file://" + login.get("password"));
      // Clients with the same JAAS text would share one token.
      String option = " unique=\"" + login.get("name") + "\";";
      properties.put("sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required" + option);
      return properties;
    }
    String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
    String token = login.containsKey("isToken") ? " tokenauth=true" : "";
    String options = "username=\"%s\" password=\"%s\"%s".formatted(login.get("user"), login.get("password"), token);
    properties.put("sasl.jaas.config", SECURITY + module + " required " + options + ";");
    return properties;
  }
}
