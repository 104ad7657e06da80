// What the latest release offers without a table from which declared-surface.ts could read it.

export const FLAGS = ['--listen', '--data', '--config', '--override', '--help', '--version']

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
