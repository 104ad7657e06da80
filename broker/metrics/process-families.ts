// What the process uses of its machine. A simulated host has none of these.

import type { Host, Usage } from '../../host/host.ts'
import { type Family, family, single } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

/** Kafka has two pools of threads. Here one thread does the work of both. */
const IDLE_NAMES = [
  'kafka_network_socketserver_networkprocessoravgidle_percent',
  'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
]
/** The idle share covers at least so long, even if two scrapers ask in quick succession. */
const MIN_IDLE_SECONDS = 10

type LoopTimes = Pick<Usage, 'busySeconds' | 'idleSeconds'>

const AT_START: LoopTimes = { busySeconds: 0, idleSeconds: 0 }
const scrapedTimes = new WeakMap<Host, readonly [older: LoopTimes, newer: LoopTimes]>()

export function processFamilies(sources: Pick<MetricSources, 'host'>): Family[] {
  return [...usageFamilies(sources), ...descriptorFamilies(sources), ...timingFamilies(sources)]
}

function usageFamilies({ host }: Pick<MetricSources, 'host'>): Family[] {
  const { usage } = host
  if (usage === undefined) return []
  return [
    single(
      'process_cpu_seconds_total',
      'counter',
      'User and system CPU time of the process, in seconds.',
      () => usage().cpuSeconds,
    ),
    single(
      'milena_event_loop_busy_seconds_total',
      'counter',
      'Time that the event loop was busy, in seconds.',
      () => usage().busySeconds,
    ),
    single(
      'process_resident_memory_bytes',
      'gauge',
      'Resident memory of the process, in bytes.',
      () => usage().residentBytes,
    ),
    single(
      'process_start_time_seconds',
      'gauge',
      'Start time of the process, in seconds since the Unix epoch.',
      () => usage().startedAtSeconds,
    ),
    ...IDLE_NAMES.map((name) =>
      single(name, 'gauge', 'Share of the time between scrapes that the event loop was idle, from 0 to 1.', () =>
        idleShare(host, usage()),
      ),
    ),
    ...(['read', 'write'] as const).map((kind) =>
      family(
        `kafka_server_kafkaserver_linux_disk_${kind}_bytes`,
        'gauge',
        `Bytes that the process has made the disks ${kind} since its start. Only on Linux.`,
        () => {
          const { diskBytes } = usage()
          return diskBytes === null ? [] : [{ value: diskBytes[kind] }]
        },
      ),
    ),
  ]
}

function idleShare(host: Host, now: LoopTimes): number {
  const secondsSince = (then: LoopTimes) => now.busySeconds + now.idleSeconds - then.busySeconds - then.idleSeconds
  const [older, newer] = scrapedTimes.get(host) ?? [AT_START, AT_START]
  const isOldEnough = secondsSince(newer) >= MIN_IDLE_SECONDS
  if (isOldEnough) scrapedTimes.set(host, [newer, now])
  const from = isOldEnough ? newer : older
  return (now.idleSeconds - from.idleSeconds) / secondsSince(from)
}

function descriptorFamilies({ host: { descriptors } }: Pick<MetricSources, 'host'>): Family[] {
  if (descriptors === undefined) return []
  return [
    single('process_open_fds', 'gauge', 'Number of open files and sockets.', () => descriptors.usedCount),
    single('process_max_fds', 'gauge', 'Limit of process_open_fds.', () => descriptors.limit),
  ]
}

function timingFamilies({ host: { timings } }: Pick<MetricSources, 'host'>): Family[] {
  if (timings === undefined) return []
  return [
    family(
      'milena_event_loop_delay_seconds',
      'histogram',
      'How late a timer runs that is due every 100 ms; a request waits about as long to be read.',
      () => timings.eventLoopDelay.samples(),
    ),
    family(
      'milena_log_sync_duration_seconds',
      'histogram',
      'Time until an fsync has completed, including the wait for a thread.',
      () => timings.fsync.samples(),
    ),
  ]
}
