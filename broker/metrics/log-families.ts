// Metrics of topics, partitions, logs, fsyncs and compaction.

import { DiskError } from '../../host/disk.ts'
import { type Family, family, type MetricType, single, total } from '../../host/metrics/exposition.ts'
import type { Partition } from '../replication/partition.ts'
import { controllerFamilies } from './controller-families.ts'
import type { MetricSources } from './sources.ts'

export function logFamilies(sources: MetricSources): Family[] {
  const { replicas } = sources
  const perLog = (name: string, help: string, value: (partition: Partition) => number): Family =>
    family(name, 'gauge', help, function* () {
      for (const partition of replicas.partitions()) {
        const found = readable(() => value(partition))
        if (found !== null) yield { labels: { topic: partition.topic, partition: partition.index }, value: found }
      }
    })
  return [
    traffic(
      sources,
      'messagesin',
      'Records produced. The series without a topic is the total.',
      ({ recordsIn }) => recordsIn,
    ),
    traffic(
      sources,
      'bytesin',
      'Record bytes produced. The series without a topic is the total.',
      ({ bytesIn }) => bytesIn,
    ),
    traffic(
      sources,
      'bytesout',
      'Record bytes fetched by clients. The series without a topic is the total.',
      ({ bytesOut }) => bytesOut,
    ),
    perLog('kafka_log_log_size', "Size of a partition's log, in bytes.", ({ log }) => log.size),
    perLog('kafka_log_log_logstartoffset', "First offset in a partition's log.", ({ log }) => log.earliestOffset),
    perLog(
      'kafka_log_log_logendoffset',
      'Offset that the next record in a partition will get.',
      ({ log }) => log.logEndOffset,
    ),
    perLog(
      'kafka_log_log_numlogsegments',
      "Number of segments in a partition's log.",
      ({ log }) => log.segments.length,
    ),
    ...counts(sources),
    ...disk(sources),
    space(sources, 'milena_disk_size_bytes', 'Size of the volume of a log directory, in bytes.', 'totalSize'),
    space(sources, 'milena_disk_free_bytes', 'Free space on the volume of a log directory, in bytes.', 'freeSize'),
  ]
}

/** null when the value needs a file that cannot be read: one failed disk must not fail the scrape. */
function readable(look: () => number): number | null {
  try {
    return look()
  } catch (error) {
    if (error instanceof DiskError) return null
    throw error
  }
}

function space({ host, replicas }: MetricSources, name: string, help: string, kind: 'totalSize' | 'freeSize'): Family {
  return family(name, 'gauge', help, function* () {
    for (const { path, isOffline } of replicas.directories) {
      const value = isOffline ? null : readable(() => host.disk.space(path)[kind])
      if (value !== null) yield { labels: { directory: path }, value }
    }
  })
}

type Traffic = Pick<Partition, 'recordsIn' | 'bytesIn' | 'bytesOut'>

/** The series without a topic is the total, including deleted topics. */
function traffic({ replicas }: MetricSources, name: string, help: string, value: (from: Traffic) => number): Family {
  return family(`kafka_server_brokertopicmetrics_${name}_total`, 'counter', help, function* () {
    let all = value(replicas.goneTraffic)
    const byTopic = new Map<string, number>()
    for (const partition of replicas.partitions()) {
      const amount = value(partition)
      all += amount
      if (amount > 0) byTopic.set(partition.topic, (byTopic.get(partition.topic) ?? 0) + amount)
    }
    yield { value: all }
    for (const [topic, amount] of byTopic) yield { labels: { topic }, value: amount }
  })
}

function counts({ replicas, metadata, controller, nodeId }: MetricSources): Family[] {
  const gauge = (name: string, help: string, value: () => number) => single(name, 'gauge', help, value)
  const partitions = (isCounted: (partition: Partition) => boolean) => () => {
    let count = 0
    for (const partition of replicas.partitions()) if (isCounted(partition)) count++
    return count
  }
  return [
    gauge(
      'kafka_server_replicamanager_partitioncount',
      'Number of partitions hosted by this broker.',
      partitions(() => true),
    ),
    gauge(
      'kafka_server_replicamanager_leadercount',
      'Number of partitions led by this broker.',
      partitions(({ isLeader }) => isLeader),
    ),
    total(
      'kafka_server_replicamanager_offlinereplicacount',
      'Number of offline replicas on this broker.',
      () => metadata.image.topics.values(),
      ({ name, partitions }) => partitions.filter((_, index) => replicas.isOffline(name, index)).length,
    ),
    gauge(
      'kafka_log_logmanager_offlinelogdirectorycount',
      'Number of offline log directories.',
      () => replicas.placement.offlinePaths.length,
    ),
    family(
      'kafka_log_logmanager_logdirectoryoffline',
      'gauge',
      '1 if the log directory is offline, else 0.',
      function* () {
        const paths = new Set([...replicas.directories.map(({ path }) => path), ...replicas.placement.offlinePaths])
        for (const path of paths) {
          yield { labels: { logdirectory: path }, value: replicas.placement.offlinePaths.includes(path) ? 1 : 0 }
        }
      },
    ),
    ...controllerFamilies({ metadata, controller, nodeId }, () => [...replicas.unservedPartitions()].length),
  ]
}

function disk({ replicas, environment, cleaner }: MetricSources): Family[] {
  const { commits } = environment
  const count = (name: string, help: string, value: () => number, type: MetricType = 'counter') =>
    single(name, type, help, value)
  return [
    count('milena_log_syncs_total', 'Fsyncs started by group commit.', () => commits.startedCount),
    count(
      'milena_log_sync_rounds_total',
      'Group commit rounds; each waits for one or more fsyncs.',
      () => commits.roundCount,
    ),
    family(
      'milena_journal_records_total',
      'counter',
      "Records written to a log directory's journal (write-ahead log), one fsync each.",
      function* () {
        for (const { path, journalRecordCount } of replicas.directories) {
          yield { labels: { directory: path }, value: journalRecordCount }
        }
      },
    ),
    count(
      'kafka_log_logcleanermanager_max_dirty_percent',
      'Highest dirty ratio among the compacted logs, in percent.',
      () => Math.round(cleaner.dirtiestRatio * 100),
      'gauge',
    ),
    count(
      'kafka_log_logcleanermanager_uncleanable_partitions_count',
      'Number of partitions that compaction skips after an error.',
      () => cleaner.uncleanable.size,
      'gauge',
    ),
    count(
      'milena_cleaner_held_back_partitions',
      'Number of partitions that keep tombstones or transaction markers for a replica that is not in sync.',
      () => cleaner.heldBack.size,
      'gauge',
    ),
    count('milena_cleaner_logs_total', 'Completed compactions of a log.', () => cleaner.totals.logs),
    count('milena_cleaner_read_bytes_total', 'Bytes read by compaction.', () => cleaner.totals.bytesRead),
    count('milena_cleaner_written_bytes_total', 'Bytes written by compaction.', () => cleaner.totals.bytesWritten),
    count('milena_cleaner_records_read_total', 'Records read by compaction.', () => cleaner.totals.recordsRead),
    count('milena_cleaner_records_kept_total', 'Records retained by compaction.', () => cleaner.totals.recordsKept),
  ]
}
