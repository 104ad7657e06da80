// The names that release 0.1.0 made public; surface.ts checks them. Rows may be added at a release, never changed or
// removed.

export const EXPORTS = ['Broker', 'ConfigError']

export const FLAGS = ['--listen', '--data', '--config', '--override', '--help', '--version']

/** Name → default, and a value that it accepts. */
export const PROPERTIES: Readonly<Record<string, readonly [initial: string | null, other: string]>> = {
  'milena.flush.on.acks.all': ['true', 'false'],
  'milena.journal.size': ['67108864', '0'],
  'milena.queued.max.answer.bytes': ['268435456', '1048576'],
  'milena.http.listeners': [null, 'http://127.0.0.1:0'],
  'milena.log.format': ['text', 'json'],
  'milena.log.levels': ['', 'kafka:WARN'],
}

/** Accepted, though not documented. */
export const INTERNAL_PROPERTIES = { 'milena.journal.after.syncs': '0', 'milena.journal.beside.size': '0' }

export const LOGGERS = [
  'root',
  'kafka',
  'org.apache.kafka',
  'kafka.request.logger',
  'kafka.network.SocketServer',
  'kafka.server.KafkaApis',
  'kafka.server.ReplicaManager',
  'kafka.server.share.SharePartitionManager',
  'kafka.coordinator.transaction.TransactionCoordinator',
  'org.apache.kafka.coordinator.group.GroupCoordinatorService',
  'org.apache.kafka.coordinator.share.ShareCoordinatorService',
  'org.apache.kafka.controller.QuorumController',
  'org.apache.kafka.image.loader.MetadataLoader',
  'org.apache.kafka.server.BrokerLifecycleManager',
  'org.apache.kafka.storage.internals.log.LogManager',
  'org.apache.kafka.storage.internals.log.LogCleaner',
  'milena.http',
]

/** Method and path → status, and the body where it is promised. */
export const ROUTES: Readonly<Record<string, readonly [status: number, body?: string]>> = {
  'GET /healthz': [200, 'ok\n'],
  'GET /readyz': [200, 'ready\n'],
  'GET /metrics': [200],
  'HEAD /healthz': [200, ''],
  'HEAD /readyz': [200, ''],
  'HEAD /metrics': [200, ''],
  'GET /no-such-path': [404],
  'POST /metrics': [405],
}

/** Name, type and labels of each family. */
export const METRICS = [
  'milena_info gauge cluster_id node_id',
  'kafka_server_kafkaserver_brokerstate gauge',
  'process_cpu_seconds_total counter',
  'milena_event_loop_busy_seconds_total counter',
  'process_resident_memory_bytes gauge',
  'process_start_time_seconds gauge',
  'kafka_network_requestmetrics_requests_total counter request version',
  'kafka_network_requestmetrics_errors_total counter error request',
  'kafka_network_requestmetrics_totaltimems gauge quantile request',
  'kafka_network_requestmetrics_totaltimems_sum counter request',
  'kafka_network_requestmetrics_totaltimems_count counter request',
  'milena_request_bytes_total counter request',
  'milena_response_bytes_total counter request',
  'milena_requests_closed_total counter request',
  'milena_requests_throttled_total counter request',
  'milena_throttle_milliseconds_total counter request',
  'kafka_server_brokertopicmetrics_totalproducerequests_total counter',
  'kafka_server_brokertopicmetrics_totalfetchrequests_total counter',
  'kafka_server_brokertopicmetrics_failedproducerequests_total counter',
  'kafka_server_brokertopicmetrics_failedfetchrequests_total counter',
  'milena_requests_in_flight gauge',
  'kafka_server_socket_server_metrics_connection_count gauge listener',
  'milena_memory_used_bytes gauge kind',
  'milena_memory_limit_bytes gauge kind',
  'kafka_server_brokertopicmetrics_messagesin_total counter topic',
  'kafka_server_brokertopicmetrics_bytesin_total counter topic',
  'kafka_server_brokertopicmetrics_bytesout_total counter topic',
  'kafka_log_log_size gauge partition topic',
  'kafka_log_log_logstartoffset gauge partition topic',
  'kafka_log_log_logendoffset gauge partition topic',
  'kafka_log_log_numlogsegments gauge partition topic',
  'kafka_server_replicamanager_partitioncount gauge',
  'kafka_server_replicamanager_leadercount gauge',
  'kafka_server_replicamanager_underreplicatedpartitions gauge',
  'kafka_server_replicamanager_offlinereplicacount gauge',
  'kafka_log_logmanager_offlinelogdirectorycount gauge',
  'kafka_log_logmanager_logdirectoryoffline gauge logdirectory',
  'kafka_controller_kafkacontroller_activecontrollercount gauge',
  'kafka_controller_kafkacontroller_activebrokercount gauge',
  'kafka_controller_kafkacontroller_fencedbrokercount gauge',
  'kafka_controller_kafkacontroller_globaltopiccount gauge',
  'kafka_controller_kafkacontroller_globalpartitioncount gauge',
  'kafka_controller_kafkacontroller_offlinepartitionscount gauge',
  'milena_log_syncs_total counter',
  'milena_log_sync_rounds_total counter',
  'milena_journal_records_total counter directory',
  'kafka_log_logcleanermanager_max_dirty_percent gauge',
  'kafka_log_logcleanermanager_uncleanable_partitions_count gauge',
  'milena_cleaner_logs_total counter',
  'milena_cleaner_read_bytes_total counter',
  'milena_cleaner_written_bytes_total counter',
  'milena_cleaner_records_read_total counter',
  'milena_cleaner_records_kept_total counter',
  'kafka_brokers gauge',
  'kafka_topic_partitions gauge topic',
  'kafka_topic_partition_current_offset gauge partition topic',
  'kafka_topic_partition_oldest_offset gauge partition topic',
  'kafka_consumergroup_current_offset gauge consumergroup partition topic type',
  'kafka_consumergroup_current_offset_sum gauge consumergroup topic type',
  'kafka_consumergroup_lag gauge consumergroup partition topic type',
  'kafka_consumergroup_lag_sum gauge consumergroup topic type',
  'kafka_consumergroup_members gauge consumergroup state type',
  'kafka_server_group_coordinator_metrics_group_count gauge protocol',
  'milena_transactions gauge state',
]

/** Label values that dashboards select by. */
export const SERIES = [
  'milena_memory_used_bytes{kind="answers"}',
  'milena_memory_used_bytes{kind="requests"}',
  'milena_memory_limit_bytes{kind="answers"}',
  'milena_memory_limit_bytes{kind="requests"}',
  'kafka_network_requestmetrics_errors_total{request="Produce",error="NONE"}',
  'kafka_network_requestmetrics_totaltimems{request="FetchConsumer",quantile="0.50"}',
  'kafka_server_brokertopicmetrics_messagesin_total',
  'kafka_server_group_coordinator_metrics_group_count{protocol="classic"}',
  'kafka_server_group_coordinator_metrics_group_count{protocol="consumer"}',
  'kafka_server_group_coordinator_metrics_group_count{protocol="share"}',
  'milena_transactions{state="Ongoing"}',
]
