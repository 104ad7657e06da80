// The metrics of Kafka's controllers. Every node has them, also one that is no broker.

import { type Family, single } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

export function controllerFamilies(
  { metadata, controller, nodeId }: Pick<MetricSources, 'metadata' | 'controller' | 'nodeId'>,
  unservedCount: () => number,
): Family[] {
  const gauge = (name: string, help: string, value: () => number) => single(name, 'gauge', help, value)
  const brokers = (isFenced: boolean) => () => {
    let count = 0
    for (const broker of metadata.image.brokers.values()) if (broker.fenced === isFenced) count++
    return count
  }
  const global = (isCounted: (leader: number) => boolean) => () => {
    let count = 0
    for (const topic of metadata.image.topics.values()) {
      for (const { leader } of topic.partitions) if (isCounted(leader)) count++
    }
    return count
  }
  const leaderlessCount = global((leader) => leader < 0)
  return [
    gauge(
      'kafka_controller_kafkacontroller_activecontrollercount',
      '1 if this node is the active controller, else 0.',
      () => (controller.fault === null && controller.controllerId === nodeId ? 1 : 0),
    ),
    gauge(
      'kafka_server_raftmetrics_current_leader',
      'Id of the active controller as this broker knows it; -1 if it knows none.',
      () => controller.controllerId ?? -1,
    ),
    gauge(
      'kafka_server_raftmetrics_high_watermark',
      'Offset up to which this broker has applied the metadata.',
      () => metadata.image.offset + 1,
    ),
    gauge('kafka_controller_kafkacontroller_activebrokercount', 'Number of unfenced brokers.', brokers(false)),
    gauge('kafka_controller_kafkacontroller_fencedbrokercount', 'Number of fenced brokers.', brokers(true)),
    gauge(
      'kafka_controller_kafkacontroller_globaltopiccount',
      'Number of topics in the cluster.',
      () => metadata.image.topics.size,
    ),
    gauge(
      'kafka_controller_kafkacontroller_globalpartitioncount',
      'Number of partitions in the cluster.',
      global(() => true),
    ),
    gauge(
      'kafka_controller_kafkacontroller_offlinepartitionscount',
      'Number of partitions without a leader, plus those that this broker is elected to lead but does not serve yet.',
      () => leaderlessCount() + unservedCount(),
    ),
  ]
}
