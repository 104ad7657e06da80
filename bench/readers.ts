// npm run bench -- readers: what a producer with acks=all achieves while its records are read, and what the disk gets.
// The baseline is another checkout, or this one. The disk's counters are the whole machine's, so nothing else may run.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ThreeNodes } from './cluster/three-nodes.ts'
import { Admin } from './load/admin.ts'
import { BrokerProcess } from './load/broker.ts'
import { Connection } from './load/connection.ts'
import { FetchRequest } from './load/fetch-request.ts'
import { FetchScanner } from './load/fetch-scanner.ts'
import { produce, usual } from './load/produce.ts'
import { cpuSeconds } from './sampler.ts'
import { type Figures, median } from './statistics.ts'
import { markdown } from './table.ts'

const TOPIC = 'read'
const PARTITIONS = 12
const RECORD_SIZE = 1024
const WARM_UP_SECONDS = 4
const POLL_MS = 50

const small = { batchSize: 16 * 1024, groups: 0, isBehind: false, isReplicated: false }
const CASES: Readonly<Record<string, typeof small>> = {
  alone: small,
  large: { ...small, batchSize: 128 * 1024 },
  tail: { ...small, groups: 3 },
  behind: { ...small, groups: 3, isBehind: true },
  replicas: { ...small, isReplicated: true },
}

interface Variant {
  readonly checkout?: string
  readonly settings: readonly string[]
}

interface Brokers {
  readonly addresses: readonly string[]
  readonly pids: readonly number[]
}

export async function readers(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      against: { type: 'string' },
      cases: { type: 'string', default: Object.keys(CASES).join(',') },
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '30' },
    },
  })
  const [seconds, rounds] = [Number(values.seconds), Number(values.rounds)]
  if (!(seconds > 0 && rounds >= 1)) throw new Error('--seconds and --rounds are positive numbers')
  const { against } = values
  const baseline = against ? { checkout: against, settings: [] } : { settings: [] }
  for (const name of values.cases.split(',')) {
    const load = CASES[name]
    if (load === undefined) throw new Error(`--cases ${name}: one of ${Object.keys(CASES).join(', ')}`)
    const run = (variant: Variant) => withBrokers(load.isReplicated, variant, (all) => measure(all, load, seconds))
    const results: Figures[][] = []
    for (let round = 0; round < rounds; round++) results.push([await run(baseline), await run({ settings: [] })])
    const rows = Object.keys(results[0]![0]!).map((figure) => {
      const [before = 0, now = 0] = [0, 1].map((side) => median(results.map((pair) => pair[side]![figure]!)))
      return [figure, before, now, now / before]
    })
    process.stdout.write(`${markdown({ title: name, columns: ['', 'baseline', 'Milena', 'ratio'], rows })}\n`)
  }
}

async function withBrokers(isReplicated: boolean, variant: Variant, run: (brokers: Brokers) => Promise<Figures>) {
  const subject = isReplicated ? await ThreeNodes.create('milena', variant) : new BrokerProcess('milena', variant)
  try {
    await subject.start()
    if (subject instanceof ThreeNodes) {
      await subject.createTopic(TOPIC, PARTITIONS)
      return await run(subject)
    }
    const admin = new Admin(subject.bootstrap)
    await admin.topic(TOPIC, PARTITIONS).finally(() => admin.close())
    return await run({ addresses: [subject.bootstrap], pids: [subject.pid] })
  } finally {
    await subject.dispose()
  }
}

/**
 * Groups that are behind lag by `seconds`, and are measured twice: while they read what was written before they came,
 * and afterwards.
 */
async function measure({ addresses, pids }: Brokers, load: typeof small, seconds: number): Promise<Figures> {
  const shape = { ...usual, topic: TOPIC, partitions: PARTITIONS, acks: -1, shape: 'each partition' } as const
  const sizes = { recordSize: RECORD_SIZE, batchSize: load.batchSize, maxBytes: Number.POSITIVE_INFINITY }
  const write = (seconds: number) => produce(addresses, { ...shape, ...sizes, connections: addresses.length, seconds })
  const groups = new Groups(addresses[0]!, load.groups, load.isBehind ? seconds * 1000 : 0)
  const cpu = () => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  const figures: Figures = {}
  try {
    await write(load.isBehind ? seconds : WARM_UP_SECONDS)
    for (const phase of load.isBehind ? ['at first: ', 'later: '] : ['']) {
      const before = { cpu: cpu(), disk: diskCounters(), read: groups.readCount }
      const { bytes = 0 } = await write(seconds)
      const disk = diskCounters()
      figures[`${phase}produced MB/s`] = bytes / 1e6 / seconds
      if (load.groups > 0)
        figures[`${phase}read MB/s`] = ((groups.readCount - before.read) * RECORD_SIZE) / 1e6 / seconds
      figures[`${phase}CPU s/GB produced`] = ((cpu() - before.cpu) * 1e9) / bytes
      figures[`${phase}disk bytes written per byte`] = (disk.size - before.disk.size) / bytes
      figures[`${phase}disk writes per MB`] = ((disk.count - before.disk.count) * 1e6) / bytes
    }
    return figures
  } finally {
    await groups.stop()
  }
}

/** The writes of the device that holds the brokers' data; NaN if the file system has no device of its own. */
function diskCounters(): { count: number; size: number } {
  const { dev } = statSync(tmpdir())
  const path = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}/stat`
  const fields = existsSync(path) ? readFileSync(path, 'utf8').trim().split(/\s+/) : []
  return { count: Number(fields[4]), size: Number(fields[6]) * 512 }
}

/** Each group is one connection that fetches all partitions, and commits nothing. */
class Groups {
  readCount = 0
  /** The records that are old enough to be read. */
  #dueCount = Number.POSITIVE_INFINITY
  #isStopped = false
  readonly #tasks: Promise<void>[] = []

  constructor(address: string, count: number, lagMs: number) {
    if (lagMs > 0) this.#tasks.push(this.#pace(address, lagMs))
    for (let group = 0; group < count; group++) this.#tasks.push(this.#read(address))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#tasks)
  }

  async #pace(address: string, lagMs: number): Promise<void> {
    const admin = new Admin(address)
    this.#dueCount = 0
    while (!this.#isStopped) {
      const ends = await admin.endOffsets(TOPIC, PARTITIONS)
      setTimeout(() => {
        this.#dueCount = [...ends.values()].reduce((sum, end) => sum + end, 0)
      }, lagMs).unref()
      await sleep(POLL_MS)
    }
    admin.close()
  }

  async #read(address: string): Promise<void> {
    const request = new FetchRequest(TOPIC, new Map(Array.from({ length: PARTITIONS }, (_, index) => [index, 0])))
    let count = 0
    let onResponse = (): void => {}
    const scanner = new FetchScanner({
      onBatch: ({ partition, lastOffset, recordCount }) => {
        request.offsets.set(partition, lastOffset + 1)
        count += recordCount
        this.readCount += recordCount
      },
      onResponse: () => onResponse(),
    })
    const connection = await Connection.open(address, (bytes) => scanner.push(bytes))
    const fetch = (resolve: () => void): void => {
      onResponse = resolve
      connection.write(request.next())
    }
    while (!this.#isStopped) await (count < this.#dueCount ? new Promise<void>(fetch) : sleep(POLL_MS))
    connection.close()
  }
}
