// Runs Kafka's command-line tools in one JVM, which saves the seconds that each takes to start. A line of input has a
// tool's name and its arguments, separated by tabs. The tool's output is followed by the line "exit CODE".

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.util.Arrays;

public class Tools {
  public static void main(String[] ignored) throws Exception {
    System.setErr(System.out);
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split("\t");
      int code = 1;
      try {
        code = run(words[0], Arrays.copyOfRange(words, 1, words.length));
      } catch (Exception error) {
        error.printStackTrace();
      }
      System.out.println("\nexit " + code);
    }
  }

  private static int run(String tool, String[] words) throws Exception {
    if (tool.equals("kafka-storage")) return kafka.tools.StorageTool.execute(words, System.out);
    String name = tool.equals("kafka-features") ? "FeatureCommand" : "MetadataQuorumCommand";
    Method main = Class.forName("org.apache.kafka.tools." + name).getDeclaredMethod("mainNoExit", String[].class);
    main.setAccessible(true);
    return (int) main.invoke(null, (Object) words);
  }
}
