// The periodic jobs of a log directory leave idle logs alone, and still do all that a scan of every log would do.

import t from 'tap'
import { every } from '../../../host/scheduling/every.ts'
import { type Simulation, simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readOffsetCheckpoint } from '../../../storage/checkpoint.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
import { IDLE_LISTENER } from '../../../storage/log/log-options.ts'
import { seed } from '../../host/implementations.ts'
import { CLEANER } from '../logs.ts'

const TOPIC_ID = 'ePSQjlhTTsyjmeh43SPfJg'
/** Several runs of each job. Nothing expires near a multiple of it. */
const STEP_MS = 5000
const CONFIGS: readonly Partial<LogConfig>[] = [
  {},
  { retentionMs: 61_000 },
  { retentionBytes: 150 },
  { cleanupPolicy: ['compact'] },
  { cleanupPolicy: ['compact'], minCompactionLagMs: 31_000 },
  { cleanupPolicy: ['compact'], minCleanableDirtyRatio: 1, maxCompactionLagMs: 31_000 },
]

const configOf = (index: number): LogConfig => ({ ...defaultLogConfig, flushMs: 0, ...CONFIGS[index] })

function open(simulation: Simulation, name: string) {
  const { host } = simulation.node(name)
  const environment = createStorageEnvironment(host)
  const intervals = {
    highWatermarkCheckpointIntervalMs: 500,
    retentionCheckIntervalMs: 500,
    firstRetentionCheckMs: 250,
  }
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null, ...intervals })
  const logs = CONFIGS.map((_, index) => directory.openLog('topic', TOPIC_ID, index, configOf(index)))
  const roles = logs.map(() => ({ ...IDLE_LISTENER, isLeader: true }))
  for (const log of logs) log.listener = roles[log.partition]!
  environment.appliesRetention = ({ partition }) => roles[partition]!.isLeader
  const cleaner = new LogCleaner(environment, [directory], () => ({ ...CLEANER, backoffMs: 500 }))
  cleaner.start()
  return { host, environment, directory, logs, roles, cleaner, producerCount: 0 }
}

type Opened = ReturnType<typeof open>

function append(opened: Opened, log: Log): void {
  const records = [{ key: Uint8Array.of(1), value: new Uint8Array(10) }]
  const producer = { producerId: BigInt(++opened.producerCount), producerEpoch: 0, baseSequence: 0 }
  log.append(buildBatch({ timestamp: opened.host.clock.now(), records, ...producer }), 1, 'client')
}

const commit = (_: Opened, log: Log) => log.updateHighWatermark(log.logEndOffset)
const roll = (_: Opened, log: Log) => log.roll()

const CHANGES: readonly ((opened: Opened, log: Log, choice: number) => void)[] = [
  ...[append, append, append, commit, commit, roll, roll],
  (_, log) => log.deleteRecordsBefore(log.highWatermark),
  (_, log) => log.truncateTo(log.highWatermark),
  (_, log, choice) => {
    log.config = configOf(choice)
  },
  ({ roles, directory }, { topic, partition }, choice) => {
    roles[partition]!.isLeader = choice > 1
    if (choice > 1) directory.onElected(topic, partition)
  },
]

function stateOf({ host, logs, cleaner }: Opened): string {
  const highWatermarks = readOffsetCheckpoint(host.disk, '/data/replication-offset-checkpoint').get('topic')
  const states = logs.map(({ partition, logStartOffset, durableEndOffset, cleanedOffset, segments, producers }) => ({
    logStartOffset,
    durableEndOffset,
    cleanedOffset,
    highWatermark: highWatermarks?.get(partition),
    segments: segments.map(({ baseOffset }) => baseOffset),
    producers: [...producers.state.entries()].length,
  }))
  return JSON.stringify([states, cleaner.dirtiestRatio], null, 1)
}

t.test(`random changes have the same effects as with scans of all logs (seed ${seed})`, async (t) => {
  const simulation = simulate(seed)
  const [resting, scanned] = [open(simulation, 'resting'), open(simulation, 'scanned')]
  every(scanned.host.timers, 249, () => {
    for (const log of scanned.logs) scanned.directory.visits.onChanged(log)
  })
  for (let step = 0; step < 110 && stateOf(resting) === stateOf(scanned); step++) {
    for (const index of CONFIGS.keys()) {
      const change = CHANGES[simulation.random.below(3 * CHANGES.length)]
      const choice = simulation.random.below(CONFIGS.length)
      for (const one of [resting, scanned]) change?.(one, one.logs[index]!, choice)
    }
    if (step === 60) for (const one of [resting, scanned]) one.environment.options.producerIdExpirationMs = 103_000
    await simulation.run(STEP_MS)
  }
  t.equal(stateOf(resting), stateOf(scanned))
})

t.test('no job of the frequent ones looks at an idle log that has records', async (t) => {
  const simulation = simulate(seed)
  const opened = open(simulation, 'idle')
  const idle = opened.logs.slice(0, 4)
  for (const log of idle) for (const change of [append, roll, append, commit]) change(opened, log)
  await simulation.run(STEP_MS)
  let reads = 0
  for (const log of idle) {
    for (const name of ['config', 'highWatermarkToCheckpoint'] as const) {
      const value = log[name]
      const get = () => {
        reads++
        return value
      }
      Object.defineProperty(log, name, { get })
    }
  }
  await simulation.run(45_000)
  t.equal(reads, 0)
})
