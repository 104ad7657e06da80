// Replicas whose logs an old Kafka cluster has written, in the message formats 0 and 1. Those have no leader epoch, and
// the offset field of a compressed one holds its last offset. Node 2 leads at first.
//
//   segment   0                         12                            24
//   offsets   0-2  3-5  6-8  9-11       12-14  15-17  18-20  21-23    24-26  27-29  30-32  33-35

import type { Test } from 'tap'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { compress } from '../../../../protocol/records/compression.ts'
import { CODECS, type Codec } from '../../../../protocol/records/layout.ts'
import { checkpointText } from '../../../../storage/checkpoint.ts'
import { segmentFileName } from '../../../../storage/file-names.ts'
import { message } from '../../../protocol/records/old-messages.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { TieredCluster, TOPIC } from '../../tiering/harness.ts'
import { CONFIGS, put, stop, stopBoth } from '../compacted.ts'
import { Replicated } from '../replicated.ts'

export const FOLDER = '/data/t-0'
export const START_MS = 1_767_225_000_000
export const END = 36
export const SCRUBBED = { 'milena.scrub.period.ms': '1000', 'log.flush.offset.checkpoint.interval.ms': '500' }
/** Each fetch brings one batch. */
export const SLOW = { 'replica.fetch.max.bytes': '1' }
export const NO_CHECKPOINTS = { 'replica.high.watermark.checkpoint.interval.ms': '3600000' }

// The files that Kafka has left

interface Format {
  readonly name: string
  readonly magic: number
  readonly codec: Codec
  /** Batches of format 2 and leader epoch 0 follow from this offset on. */
  readonly upgradeOffset?: number
}

export const PLAIN: Format = { name: 'format 1', magic: 1, codec: 'none' }
export const WRAPPED: Format = { name: 'format 1, gzip', magic: 1, codec: 'gzip' }
/** Shows that a scenario fails because of its format. */
export const CURRENT: Format = { name: 'format 2', magic: 2, codec: 'none', upgradeOffset: 0 }
export const FORMATS: readonly Format[] = [
  { name: 'format 0', magic: 0, codec: 'none' },
  { name: 'format 0, snappy', magic: 0, codec: 'snappy' },
  WRAPPED,
  { name: 'format 1, lz4, then format 2', magic: 1, codec: 'lz4', upgradeOffset: 30 },
]

export interface Entry {
  readonly offset: number
  readonly key: Uint8Array | string
  readonly value: Uint8Array | string | null
}

interface Directory {
  readonly format: Format
  readonly entries: readonly Entry[]
  readonly highWatermark?: number
  readonly logStartOffset?: number
  readonly cleanedOffset?: number
  readonly hasCrashed?: boolean
  /** The lines of leader-epoch-checkpoint. null: neither that file nor any index is there. */
  readonly epochs?: readonly string[] | null
}

const NO_PRODUCERS = Buffer.from('000148674bc700000000', 'hex')

export const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index)
export const entriesOf = (offsets: number[], prefix = 'v'): Entry[] =>
  offsets.map((offset) => ({ offset, key: `k${offset}`, value: `${prefix}${offset}` }))
export const ALL = entriesOf(range(0, END))
const groupsOf = (entries: readonly Entry[], span: number) =>
  Map.groupBy(entries, ({ offset }) => offset - (offset % span))
export const shown = (entries: readonly Pick<Entry, 'offset' | 'value'>[]) =>
  entries.map(({ offset, value }) => `${offset}=${value && Buffer.from(value)}`).join(' ')
export const withNew = (entries: readonly Entry[]) => `${shown(entries)} ${entries.at(-1)!.offset + 1}=new`

function batchOf({ magic, codec, upgradeOffset = Number.POSITIVE_INFINITY }: Format, entries: readonly Entry[]) {
  const [baseOffset, lastOffset] = [entries[0]!.offset, entries.at(-1)!.offset]
  if (baseOffset >= upgradeOffset) {
    const records = entries.map(({ offset, key, value }) => {
      return { offset, timestamp: START_MS + offset, key: Buffer.from(key), value: value && Buffer.from(value) }
    })
    return buildBatch({ baseOffset, leaderEpoch: 0, records })
  }
  const shift = magic === 1 && codec !== 'none' ? baseOffset : 0
  const plain = Buffer.concat(
    entries.map(({ offset, key, value }) =>
      message(magic, value, { offset: offset - shift, key, timestamp: START_MS + offset }),
    ),
  )
  const fields = { offset: lastOffset, timestamp: START_MS + lastOffset, attributes: CODECS.indexOf(codec) }
  return codec === 'none' ? plain : message(magic, compress(codec, plain), fields)
}

export const bytesOf = (format: Format, entries: readonly Entry[]) =>
  Buffer.concat(Array.from(groupsOf(entries, 3).values(), (group) => batchOf(format, group)))

export function writeDirectory(disk: StoppedDisk, topic: string, directory: Directory, logDir = '/data'): void {
  const { format, entries } = directory
  const { upgradeOffset = Number.POSITIVE_INFINITY } = format
  const folder = `${logDir}/${topic}-0`
  const endOffset = entries.at(-1)!.offset + 1
  const { epochs = upgradeOffset < endOffset ? [`0 ${upgradeOffset}`] : [] } = directory
  for (const path of disk.files(folder)) if (!path.endsWith('partition.metadata')) disk.remove(path)
  for (const [baseOffset, inSegment] of groupsOf(entries, 12)) {
    const write = (suffix: string, content: Uint8Array | string) =>
      disk.write(`${folder}/${segmentFileName(baseOffset, suffix)}`, content)
    write('.log', bytesOf(format, inSegment))
    if (epochs === null) continue
    const { offset } = inSegment.at(-1)!
    const timeEntry = Buffer.alloc(12)
    timeEntry.writeBigInt64BE(BigInt(START_MS + offset))
    timeEntry.writeInt32BE(offset - baseOffset, 8)
    write('.index', '')
    write('.timeindex', format.magic === 0 ? '' : timeEntry)
  }
  if (epochs !== null) disk.write(`${folder}/leader-epoch-checkpoint`, checkpointText([...epochs]))
  if (!directory.hasCrashed) disk.write(`${folder}/${segmentFileName(endOffset, '.snapshot')}`, NO_PRODUCERS)
  const checkpoints = {
    'recovery-point': directory.hasCrashed ? 0 : endOffset,
    replication: directory.highWatermark ?? endOffset,
    'log-start': directory.logStartOffset,
    cleaner: directory.cleanedOffset,
  }
  for (const [name, offset] of Object.entries(checkpoints)) {
    disk.write(
      `${logDir}/${name}-offset-checkpoint`,
      checkpointText(offset === undefined ? [] : [`${topic} 0 ${offset}`]),
    )
  }
  if (directory.hasCrashed) disk.remove(`${logDir}/.kafka_cleanshutdown`)
}

// The cluster

interface Options {
  readonly replicas?: number[]
  readonly configs?: Record<string, string>
  readonly properties?: Record<string, string>
  /** What is different on node 3. */
  readonly follower?: Partial<Directory>
}

/** Nodes 2 and 3 are down, and have Kafka's files. Node 2 was stopped last, and is the one to be elected. */
export async function prepared(directory: Directory, options: Options = {}) {
  const { replicas = [2, 3], configs, properties, follower } = options
  const cluster = await Replicated.with(replicas, configs, properties)
  await put(cluster, 'a', 'v')
  await stopBoth(cluster)
  writeDirectory(new StoppedDisk(cluster.node(2)), 't', directory)
  if (replicas.includes(3)) writeDirectory(new StoppedDisk(cluster.node(3)), 't', { ...directory, ...follower })
  return cluster
}

export async function inSync(cluster: Replicated, count = 2) {
  await cluster.startAll()
  await cluster.until(({ isr, leaderId }) => isr.length === count && leaderId >= 0, 30_000)
  await cluster.simulation.run(1200)
  cluster.check()
}

export async function movedIn(directory: Directory, options: Options = {}) {
  const cluster = await prepared(directory, options)
  await inSync(cluster)
  return cluster
}

export async function restart(cluster: Replicated, outage: 'stop' | 'crash', ids = [3, 2]) {
  for (const id of ids) {
    if (outage === 'stop') await stop(cluster, id)
    else cluster.takeDown(id, 'crash')
  }
  await inSync(cluster, (await cluster.state()).replicas.length)
}

export async function putNew(cluster: Replicated) {
  await put(cluster, 'new', 'new')
  await cluster.simulation.run(600)
}

/** What a consumer gets from one replica, up to the first error. */
export async function served(cluster: Replicated, id: number, fromOffset = 0) {
  const client = await cluster.connect(id)
  const entries: Pick<Entry, 'offset' | 'value'>[] = []
  for (let offset = fromOffset; ; offset = entries.at(-1)!.offset + 1) {
    const { errorCode, read } = await client.fetch('t', offset, { rackId: 'any', maxWaitMs: 0 })
    if (errorCode !== ErrorCode.NONE) return `${shown(entries)} ${errorName(errorCode)}`
    const fresh = read.filter((record) => record.offset >= offset)
    if (fresh.length === 0) return shown(entries)
    entries.push(...fresh)
  }
}

export async function allServe(t: Test, cluster: Replicated, expected: string, fromOffset = 0) {
  for (const id of (await cluster.state()).replicas)
    t.equal(await served(cluster, id, fromOffset), expected, `node ${id}`)
  cluster.check()
}

export async function deleteRecords(cluster: Replicated, offset: number) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }]
  const client = await cluster.connect((await cluster.state()).leaderId)
  const response = await client.request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
  return Number(response.topics[0]!.partitions[0]!.lowWatermark)
}

export async function listOffset(cluster: Replicated, timestamp: number) {
  const topics = [
    { name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: BigInt(timestamp) }] },
  ]
  const client = await cluster.connect((await cluster.state()).leaderId)
  const response = await client.request('ListOffsets', 7, { replicaId: -1, isolationLevel: 0, topics })
  return Number(response.topics[0]!.partitions[0]!.offset)
}

/** Node 1 copies the log, and then leads. */
export async function reassignToNew(cluster: Replicated) {
  await cluster.reassign([1, 2, 3])
  await inSync(cluster, 3)
  await cluster.reassign([1])
  await cluster.until(({ leaderId }) => leaderId === 1)
  await cluster.simulation.run(200)
}

export const pathOf = (baseOffset: number) => `${FOLDER}/${segmentFileName(baseOffset, '.log')}`
export const positionOf = (format: Format, offset: number) =>
  bytesOf(format, ALL.slice(offset - (offset % 12), offset)).length

/** As Kafka's cleaner leaves a log: wrappers lack their first, middle or last message, or are gone. */
export const SPARSE = ALL.filter(({ offset }) => ![0, 1, 4, 6, 7, 8, 11, 12, 13, 14, 15, 21, 22, 23].includes(offset))
export const IDLE_CLEANER = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '1' }
export const CLEANING = { configs: CONFIGS, properties: { 'log.cleaner.backoff.ms': '100', ...SCRUBBED } }

/** The topic is not tiered yet. */
export async function tieredMovedIn(directory: Directory, properties: object, replicas = [1]) {
  const cluster = await TieredCluster.start({ 'remote.storage.enable': 'false' }, replicas)
  await cluster.produce(1)
  for (const id of replicas.toReversed()) await cluster.nodes.stop(id)
  for (const id of replicas) writeDirectory(new StoppedDisk(cluster.nodes.node(id)), TOPIC, directory)
  await cluster.restart(replicas[0]!, properties)
  await cluster.until(() => cluster.partition?.isLeader === true)
  cluster.written.splice(0, 1, ...directory.entries.map(({ value }) => String(value)))
  return cluster
}
