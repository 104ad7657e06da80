// The metrics of Cloud Eye's namespace SYS.DMS that Milena measures (docs/guides/monitor.md).

export const NAMESPACE = 'SYS.DMS'

const INSTANCE = ['kafka_instance_id'] as const
const BROKER = [...INSTANCE, 'kafka_broker'] as const
const TOPIC = [...INSTANCE, 'kafka_topics'] as const
const GROUP = [...INSTANCE, 'kafka_groups'] as const
const GROUP_TOPIC = [...GROUP, 'kafka_groups_topics'] as const
const QUEUE = ['queue_instance_id'] as const
const QUEUE_GROUP = ['group_instance_id'] as const

export interface Metric {
  readonly dimensions: readonly string[]
  readonly unit: string
}

export const METRICS = {
  current_topics: { dimensions: INSTANCE, unit: 'Count' },
  current_partitions: { dimensions: INSTANCE, unit: 'Count' },
  group_msgs: { dimensions: INSTANCE, unit: 'Count' },
  instance_data_size: { dimensions: INSTANCE, unit: 'Byte' },
  instance_bytes_in_rate: { dimensions: INSTANCE, unit: 'Byte/s' },
  instance_bytes_out_rate: { dimensions: INSTANCE, unit: 'Byte/s' },
  instance_messages_in_rate: { dimensions: INSTANCE, unit: 'Count/s' },

  broker_alive: { dimensions: BROKER, unit: '' },
  broker_data_size: { dimensions: BROKER, unit: 'Byte' },
  broker_disk_usage: { dimensions: BROKER, unit: '%' },
  broker_bytes_in_rate: { dimensions: BROKER, unit: 'Byte/s' },
  broker_bytes_out_rate: { dimensions: BROKER, unit: 'Byte/s' },
  broker_messages_in_rate: { dimensions: BROKER, unit: 'Count/s' },

  topic_messages: { dimensions: TOPIC, unit: 'Count' },
  topic_data_size: { dimensions: TOPIC, unit: 'Byte' },
  topic_bytes_in_rate: { dimensions: TOPIC, unit: 'Byte/s' },
  topic_bytes_out_rate: { dimensions: TOPIC, unit: 'Byte/s' },
  topic_messages_in_rate: { dimensions: TOPIC, unit: 'Count/s' },

  consumer_messages_consumed: { dimensions: GROUP, unit: 'Count' },
  consumer_messages_remained: { dimensions: GROUP, unit: 'Count' },
  topic_messages_consumed: { dimensions: GROUP_TOPIC, unit: 'Count' },
  topic_messages_remained: { dimensions: GROUP_TOPIC, unit: 'Count' },

  queued_messages: { dimensions: QUEUE, unit: 'Count' },
  message_size: { dimensions: QUEUE, unit: 'Byte' },

  accumulated_messages: { dimensions: QUEUE_GROUP, unit: 'Count' },
  consumed_messages: { dimensions: QUEUE_GROUP, unit: 'Count' },
  dead_avail_messages: { dimensions: QUEUE_GROUP, unit: 'Count' },
  dead_his_messages: { dimensions: QUEUE_GROUP, unit: 'Count' },
} as const satisfies Record<string, Metric>

export type MetricName = keyof typeof METRICS

export const isMetricName = (name: string): name is MetricName => Object.hasOwn(METRICS, name)

/** Whether the metric is per topic or group of an instance. A tenant can create any number of those. */
export const isDetail = (name: MetricName): boolean =>
  ([TOPIC, GROUP, GROUP_TOPIC] as readonly unknown[]).includes(METRICS[name].dimensions)

export interface Measurement {
  readonly metric: MetricName
  /** One for each of the metric's dimensions. */
  readonly labels: readonly string[]
  /** The measurements of one series and period are added up. */
  readonly value: number
  /** A rate is the average over this many periods, up to the current one. The default is 1. */
  readonly periodCount?: number
}
