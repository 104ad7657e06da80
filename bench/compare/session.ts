// A running deployment under test: its warm-up, and one measurement of a case.

import { randomUUID } from 'node:crypto'
import { type Outcome, runOnce } from '../detail.ts'
import type { Kind } from '../load/broker.ts'
import { produce, usual } from '../load/produce.ts'
import { touchFreeMemory, writeBackDirtyPages } from '../prepare.ts'
import type { Figures } from '../statistics.ts'
import { type Case, type Client, type ClientCase, type Mode, PARTITIONS, RECORD_SIZE } from './cases.ts'
import { type Command, measureClient, type Phases } from './clients.ts'
import { type Deployment, withAdmin } from './deployment.ts'

export interface Sizes {
  /** Of a measurement at scale 1. */
  readonly seconds: number
  /** Multiplies every time and size, also those of the warm-up. */
  readonly scale: number
  /** Retention bounds a producer's disk space, so that it never stops early. Only for one node. */
  readonly hasRetention?: boolean
}

const TOPIC_SETTINGS: Readonly<Record<Mode, Readonly<Record<Kind, Readonly<Record<string, string>>>>>> = {
  defaults: { kafka: {}, milena: {} },
  fsync: { kafka: { 'flush.messages': '1' }, milena: {} },
  'no-fsync': { kafka: {}, milena: { 'milena.flush.on.acks.all': 'false' } },
}

const BACKLOG_TOPIC = 'backlog'
/** A JVM compiles by the number of calls: three Kafka nodes reach their speed after about 1.5 GB in 16 KiB batches. */
const BACKLOG_SIZE = { oneNode: 2e9, threeNodes: 1.5e9 }
/** At any scale, a client moves several times what it buffers or fetches at once. */
const MIN_SIZE = 2.5e8
const BACKLOG_LIMIT_SECONDS = 150
/** A producer stops early after this many bytes for each second of its time, which bounds the disk space of a case. */
const MAX_BYTES_PER_SECOND = 6e8
const SEGMENT_SIZE = 128 * 2 ** 20
const RETAINED_SIZE = 32 * 2 ** 20
const RETENTION = { 'segment.bytes': String(SEGMENT_SIZE), 'retention.bytes': String(RETAINED_SIZE) }
/** The seconds in which ../cases.ts measures at its scale 1. */
const DETAIL_SECONDS = { latency: 12, others: 8 }
const GROUP_RESOURCE = 32

/** The virtual machines of Java and Node compile the client first. */
const WARM_UP_SECONDS: Readonly<Record<Client, number>> = {
  java: 3,
  kafkajs: 1.5,
  librdkafka: 0.5,
  'franz-go': 0.5,
  'franz-go-16k': 0.5,
  'franz-go-128k': 0.5,
}

export class Session {
  readonly deployment: Deployment
  readonly #commands: ReadonlyMap<Client, Command>
  readonly #sizes: Sizes
  #backlogRecords = 0

  constructor(deployment: Deployment, commands: ReadonlyMap<Client, Command>, sizes: Sizes) {
    this.deployment = deployment
    this.#commands = commands
    this.#sizes = sizes
  }

  /** Warms up the produce and replication paths, and leaves the topic that the consumers read. */
  async fillBacklog(): Promise<Figures> {
    const { addresses, kind } = this.deployment
    const isCluster = addresses.length > 1
    await this.deployment.createTopic(BACKLOG_TOPIC, TOPIC_SETTINGS['no-fsync'][kind])
    const size = BACKLOG_SIZE[isCluster ? 'threeNodes' : 'oneNode'] * this.#sizes.scale
    const { records = 0, bytes = 0 } = await produce(addresses, {
      ...usual,
      topic: BACKLOG_TOPIC,
      partitions: PARTITIONS,
      acks: -1,
      recordSize: RECORD_SIZE,
      batchSize: 16_384,
      shape: isCluster ? 'each partition' : 'one partition',
      connections: addresses.length,
      seconds: BACKLOG_LIMIT_SECONDS,
      maxBytes: Math.max(size, MIN_SIZE),
    })
    this.#backlogRecords = records
    return { MB: bytes / 1e6 }
  }

  async measure(each: Case, unscaledSeconds = this.#sizes.seconds): Promise<Outcome> {
    const { kind, addresses, pids } = this.deployment
    const seconds = unscaledSeconds * this.#sizes.scale
    if ('detail' in each) {
      const scale = seconds / DETAIL_SECONDS[each.action === 'latency' ? 'latency' : 'others']
      return runOnce(each.detail, scale, { kind, bootstrap: addresses[0]!, pid: pids[0]! })
    }
    try {
      await writeBackDirtyPages()
      return {
        figures: await (each.action === 'produce' ? this.#produce(each, seconds) : this.#consume(each, seconds)),
      }
    } catch (error) {
      return { error: String(error) }
    }
  }

  async #produce(each: ClientCase, seconds: number): Promise<Figures> {
    const { kind, addresses } = this.deployment
    const { scale, hasRetention } = this.#sizes
    const maxBytes = Math.max(seconds * MAX_BYTES_PER_SECOND, MIN_SIZE)
    const records = hasRetention ? Number.POSITIVE_INFINITY : maxBytes / addresses.length / RECORD_SIZE
    const warmUp = { seconds: WARM_UP_SECONDS[each.client] * scale, records: records / 3 }
    const topic = `bench-${randomUUID()}`
    const settings = { ...TOPIC_SETTINGS[each.mode][kind], ...(hasRetention ? RETENTION : {}) }
    await this.deployment.createTopic(topic, { 'file.delete.delay.ms': '0', ...settings })
    try {
      touchFreeMemory(hasRetention ? Math.min(maxBytes, PARTITIONS * (SEGMENT_SIZE + RETAINED_SIZE)) : maxBytes)
      return await this.#run(each, topic, 'none', { warmUp, end: { seconds, records } })
    } finally {
      await withAdmin(addresses[0]!, (admin) => admin.deleteTopic(topic))
    }
  }

  /** Ends before the backlog does, because the last partitions alone are read more slowly than twelve. */
  async #consume(each: ClientCase, seconds: number): Promise<Figures> {
    const { scale } = this.#sizes
    const group = `bench-${randomUUID()}`
    if (each.action === 'queue') await this.#startAtEarliest(group)
    return this.#run(each, BACKLOG_TOPIC, group, {
      warmUp: { seconds: WARM_UP_SECONDS[each.client] * scale, records: this.#backlogRecords * 0.25 },
      end: { seconds, records: this.#backlogRecords * 0.95 },
    })
  }

  async #startAtEarliest(shareGroup: string): Promise<void> {
    const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }]
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: shareGroup, configs }]
    const { responses } = await withAdmin(this.deployment.addresses[0]!, (admin) =>
      admin.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false }),
    )
    const [result] = responses
    if (result?.errorCode !== 0) throw new Error(`${shareGroup}: error ${result?.errorCode} ${result?.errorMessage}`)
  }

  #run({ client, action, isTls }: ClientCase, topic: string, group: string, phases: Phases): Promise<Figures> {
    const { addresses, pids, tls } = this.deployment
    const args = isTls ? [tls.address, topic, group, tls.caFile] : [addresses.join(','), topic, group]
    return measureClient([...this.#commands.get(client)!, action, ...args], pids, phases)
  }
}
