// One broker with two log directories and the partition `t-0`, and a model of what it has acknowledged there.

import { strict as assert } from 'node:assert'
import { rebuildLog } from '../../../../broker/replication/repair/log-rebuild.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { Pace } from '../../../../storage/cleaner/pace.ts'
import { PARTITION_METADATA } from '../../../../storage/file-names.ts'
import type { Log } from '../../../../storage/log/log.ts'
import type { Client } from '../../../harness/broker.ts'
import { LATE_SCRUB, withConstants } from '../../../harness/constants.ts'
import { move } from '../../../harness/log-dirs.ts'
import { formatAtVersion } from '../../../harness/metadata-version.ts'
import { Nodes } from '../../../harness/nodes.ts'

export const [SOURCE, TARGET] = ['/a', '/b']
/** A metadata version that does not record the directories of replicas. */
export const BEFORE_DIRECTORIES = 14
const PROPERTIES = {
  'log.dirs': `${SOURCE},${TARGET}`,
  'metadata.log.dir': '/m',
  'log.cleaner.backoff.ms': '100',
  'milena.journal.size': '65536',
  'milena.journal.after.syncs': '0',
}
const COMPACTED = { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0', 'retention.ms': '-1' }

export interface Setting {
  /** `young`: only the journal has the records durably. `compacted`: with gaps, and with a start inside a batch. */
  readonly log: 'empty' | 'young' | 'compacted'
  readonly metadataVersion?: number
  /** The disks are at their limit, so the log ends within a batch whose last bytes are in the journal. */
  readonly isAtLimit?: boolean
}

export class Moving {
  readonly nodes: Nodes
  readonly properties = PROPERTIES
  client: Client
  /** The offset of the latest acknowledged record of each key. */
  readonly #offsets = new Map<string, number>()
  #startOffset = 0

  private constructor(seed?: number) {
    this.nodes = new Nodes(seed)
  }

  static async with({ log, metadataVersion, isAtLimit }: Setting, seed?: number): Promise<Moving> {
    const moving = new Moving(seed)
    if (metadataVersion !== undefined) formatAtVersion(moving.node.host.disk, '/m', metadataVersion)
    if (isAtLimit) {
      Object.assign(moving.node.disk.options, { blockSize: 16, limitBytesPerMs: 125_000 })
      moving.node.restart()
    }
    await moving.start()
    await moving.client.createTopic('t', 1, log === 'compacted' ? COMPACTED : {})
    await moving.simulation.run(100)
    if (log === 'compacted') await moving.#compact()
    if (log !== 'empty') for (const key of ['x', 'y', 'z']) await moving.put(key)
    if (isAtLimit) assert.equal(moving.log!.recoveryPoint, moving.log!.durableEndOffset - 1)
    assert.equal(moving.place, SOURCE)
    return moving
  }

  async #compact(): Promise<void> {
    await this.put('deleted', 'first')
    for (const key of ['a', 'b', 'a', 'c', 'a']) await this.put(key)
    this.log!.roll()
    await this.simulation.runUntil(() => this.log!.cleanedOffset === this.log!.logEndOffset)
    await this.deleteBefore(1)
  }

  get simulation() {
    return this.nodes.simulation
  }

  get node() {
    return this.nodes.node(1)
  }

  get replicas() {
    return this.nodes.services(1).replicas
  }

  get partition() {
    return this.replicas.partition('t', 0)
  }

  get log() {
    return this.replicas.directories.map((one) => one.log('t', 0)).find((log) => log === this.partition?.log)
  }

  get place(): string | undefined {
    return this.partition?.log.directory.replace('/t-0', '')
  }

  get isMoving(): boolean {
    return this.replicas.placement.moves.values().next().done !== true
  }

  /**
   * The folders of the partition on both disks, without their ids. What a power failure alone makes a start set aside
   * has no topic id, and does not count: a torn write, or the folder of a log that the journal has.
   */
  get folders(): string[] {
    const { disk } = this.node
    const hasTopicId = (path: string) =>
      disk.names(path).includes(PARTITION_METADATA) &&
      /topic_id: [\w-]{22}/.test(Buffer.from(disk.bytes(`${path}/${PARTITION_METADATA}`)).toString())
    return [SOURCE, TARGET]
      .flatMap((path) => disk.names(path).map((name) => `${path}/${name}`))
      .filter((path) => path.includes('/t-0'))
      .filter((path) => !path.endsWith('-stray') || hasTopicId(path))
      .map((path) => path.replace(/\.\w{32}/, ''))
  }

  /** Kills the broker if it runs. `absent` is left out of log.dirs. */
  async start(absent?: string): Promise<void> {
    const paths = [SOURCE, TARGET].filter((path) => path !== absent)
    using _ = withConstants(LATE_SCRUB)
    await this.nodes.start(1, { ...PROPERTIES, 'log.dirs': paths.join() })
    this.client = await this.nodes.connect(1)
  }

  async move(path = TARGET): Promise<void> {
    await move(this.client, 't', 0, path)
  }

  untilMoved(): Promise<void> {
    return this.simulation.runUntil(() => !this.isMoving)
  }

  batchOf(...keys: string[]): Uint8Array {
    const records = keys.map((key) => ({ key: Buffer.from(key), value: Buffer.from(key) }))
    return buildBatch({ timestamp: 1_767_225_600_000, records })
  }

  /** Resolves to whether the batch is acknowledged. */
  async put(...keys: string[]): Promise<boolean> {
    const { errorCode, baseOffset } = await this.client.produce('t', this.batchOf(...keys))
    if (errorCode !== ErrorCode.NONE) return false
    for (const [index, key] of keys.entries()) this.#offsets.set(key, Number(baseOffset) + index)
    return true
  }

  /** Appends within this call, as a coordinator does. */
  async putAtOnce(key: string): Promise<boolean> {
    const partition = this.partition!
    const { errorCode, baseOffset } = partition.appendAsLeader(this.batchOf(key), 'coordinator')
    if (errorCode !== ErrorCode.NONE) return false
    const committed = new Promise((onOffset) => partition.whenCommitted(baseOffset + 1, { onOffset }))
    if ((await this.simulation.complete(committed)) !== ErrorCode.NONE) return false
    this.#offsets.set(key, baseOffset)
    return true
  }

  /** The records may be gone even if the request fails. */
  async deleteBefore(offset: number): Promise<void> {
    for (const [key, stored] of this.#offsets) if (stored < offset) this.#offsets.delete(key)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }]
    const response = await this.client.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
    if (response.topics[0]!.partitions[0]!.errorCode === ErrorCode.NONE) this.#startOffset = offset
  }

  /** Throws unless the partition serves all that was acknowledged, and nothing that was deleted. */
  async checkRecords(): Promise<void> {
    assert.ok(this.partition?.isLeader, 'the partition is not served')
    const { logStartOffset, logEndOffset, damage } = this.partition.log
    assert.ok(logStartOffset >= this.#startOffset, 'deleted records are back')
    assert.deepEqual(damage, [])
    const keys = new Map<number, string>()
    for (let next = logStartOffset; next < logEndOffset;) {
      const { read } = await this.client.fetch('t', next)
      assert.ok(read.length > 0, `nothing can be read at offset ${next}`)
      for (const { key, offset } of read) keys.set(offset, Buffer.from(key!).toString())
      next = read.at(-1)!.offset + 1
    }
    for (const [key, offset] of this.#offsets) assert.equal(keys.get(offset), key, `offset ${offset} has lost ${key}`)
  }
}

/** Replaces the log by a copy of itself. */
export function rebuild({ replicas, node }: Moving, log: Log): Promise<boolean> {
  const partition = replicas.partition(log.topic, log.partition)!
  const pace = new Pace(
    node.host,
    () => Number.POSITIVE_INFINITY,
    () => false,
  )
  const ranges = [{ offset: 0, nextOffset: 0 }]
  return rebuildLog(replicas.copies, { partition, log, pace, ranges, source: async function* () {} })
}
