// A Flink job in a MiniCluster on loopback: `Relay BOOTSTRAP TOPIC DIR [CHECKPOINT_OR_SAVEPOINT]`. It copies TOPIC
// exactly once to TOPIC-incrementing and TOPIC-pooling, which are named after the two ways in which a sink chooses its
// transactional ids. The job is never restarted, so any failure ends the process. Two values of the input control it:
//
//   halt   The process ends with status 9 between the checkpoint of this record and the commit of its transaction.
//   stop   The job stops with a savepoint, and the process prints `savepoint PATH`.

import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

final class Relay {
    private static final int PARALLELISM = 2;
    /** The job is slow, so that a fault or a savepoint finds it at work. */
    private static final long RECORD_MS = 20;
    private static final CompletableFuture<Void> stopRequested = new CompletableFuture<>();

    public static void main(String[] args) {
        try {
            run(args[0], args[1], args[2], args.length > 3 ? args[3] : null);
            System.exit(0);
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    private static void run(String bootstrap, String topic, String dir, String restored) throws Exception {
        var environment = StreamExecutionEnvironment.createLocalEnvironment(PARALLELISM, configuration(dir, restored));
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(bootstrap)
            .setTopics(topic)
            .setGroupId(topic)
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        DataStream<String> values = environment.fromSource(source, WatermarkStrategy.noWatermarks(), topic).uid(topic);
        // Of the branches of a chain, Flink tells the first about a completed checkpoint before the others.
        values.map(new Control()).uid("control");
        for (TransactionNamingStrategy naming : TransactionNamingStrategy.values()) {
            String output = topic + "-" + naming.name().toLowerCase(Locale.ROOT);
            values.sinkTo(sink(bootstrap, output, naming)).uid(output);
        }
        JobClient job = environment.executeAsync(topic);
        CompletableFuture.anyOf(stopRequested, job.getJobExecutionResult()).get();
        String savepoint = job.stopWithSavepoint(false, "file://" + dir, SavepointFormatType.CANONICAL).get();
        job.getJobExecutionResult().get();
        System.out.println("savepoint " + savepoint);
    }

    private static Configuration configuration(String dir, String restored) {
        Configuration config = new Configuration();
        for (String server : new String[] {"jobmanager.bind-host", "taskmanager.bind-host", "rest.bind-address"}) {
            config.setString(server, "127.0.0.1");
        }
        config.setString("restart-strategy.type", "none");
        config.setString("execution.checkpointing.interval", "200 ms");
        config.setString("execution.checkpointing.dir", "file://" + dir);
        config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        if (restored != null) config.setString("execution.state-recovery.path", restored);
        return config;
    }

    private static KafkaSink<String> sink(String bootstrap, String topic, TransactionNamingStrategy naming) {
        var serializer = KafkaRecordSerializationSchema.builder()
            .setTopic(topic)
            .setValueSerializationSchema(new SimpleStringSchema())
            .build();
        return KafkaSink.<String>builder()
            .setBootstrapServers(bootstrap)
            .setRecordSerializer(serializer)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(topic)
            .setTransactionNamingStrategy(naming)
            // Flink's default of an hour exceeds the default of transaction.max.timeout.ms, also on Kafka.
            .setProperty("transaction.timeout.ms", String.valueOf(Duration.ofMinutes(15).toMillis()))
            .build();
    }

    private static class Control implements MapFunction<String, String>, CheckpointedFunction, CheckpointListener {
        private boolean isHaltRequested;
        private long haltingCheckpoint = Long.MAX_VALUE;

        public String map(String value) throws InterruptedException {
            if (value.equals("halt")) isHaltRequested = true;
            if (value.equals("stop")) stopRequested.complete(null);
            Thread.sleep(RECORD_MS);
            return value;
        }

        public void initializeState(FunctionInitializationContext context) {}

        public void snapshotState(FunctionSnapshotContext context) {
            if (isHaltRequested) haltingCheckpoint = Math.min(haltingCheckpoint, context.getCheckpointId());
        }

        public void notifyCheckpointComplete(long checkpoint) {
            if (checkpoint >= haltingCheckpoint) Runtime.getRuntime().halt(9);
        }
    }
}
