// The rows of the README's table. The last word of a figure's name is its unit. A case with a `peer` stores that
// system's rounds in the place of Kafka's.

export const SUMMARY_CASES = {
  largeBatches: { title: 'Throughput with batches of 256 KiB', nodes: 1, figure: 'produced MB/s' },
  smallBatches: { title: 'Throughput with batches of 16 KiB', nodes: 1, figure: 'produced MB/s' },
  bothFsync: { title: 'The same, with Kafka set to fsync too', nodes: 1, figure: 'produced MB/s' },
  withoutFsync: { title: "The same, with Milena's fsync turned off", nodes: 1, figure: 'produced MB/s' },
  latency: { title: 'Median latency of a write', nodes: 1, figure: 'ack p50 ms' },
  start: { title: 'Start', nodes: 1, figure: 'start to Metadata ms' },
  killedBroker: { title: 'Failover after kill -9', nodes: 3, figure: 'gap s' },
  killedController: { title: 'The same, if that node is the controller', nodes: 3, figure: 'gap s' },
  jobs: { title: 'Jobs, beside BullMQ on a Redis that fsyncs', nodes: 1, figure: 'finished jobs/s', peer: 'BullMQ' },
} as const

export type SummaryCase = keyof typeof SUMMARY_CASES
