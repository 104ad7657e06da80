// A source that sends whatever a test has put into its logs, which a real broker would not. It has the versions of
// Kafka 2.3, and so no topic ids.

import { decodeEnvelopedHeader, encodeEnvelopedResponse } from '../../../broker/metadata/envelope.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { Mirrored } from './mirrored.ts'

const VERSIONS = { ApiVersions: 3, Metadata: 7, Fetch: 11, ListOffsets: 5, DescribeConfigs: 2, ListGroups: 2 }
const ADDRESS = { host: 'scripted', port: 9092 }

export class ScriptedLog {
  startOffset = 0
  /** Each has `bytes`, and the `endOffset` by which a fetch finds it. */
  batches = []

  get endOffset() {
    return Math.max(this.startOffset, this.batches.at(-1)?.endOffset ?? 0)
  }

  /** Appends one batch. Each value is its own key, and null stands for a record that compaction has removed. */
  add(values, { baseOffset = this.endOffset, ...options } = {}) {
    const records = values.flatMap((value, index) =>
      value === null ? [] : { key: Buffer.from(value), value: Buffer.from(value), offset: baseOffset + index },
    )
    const endOffset = baseOffset + values.length
    const bytes = buildBatch({ baseOffset, lastOffset: endOffset - 1, timestamp: 1000, records, ...options })
    this.batches.push({ bytes, endOffset })
    return this
  }
}

export class ScriptedSource {
  /** By topic name. Each topic has one partition. */
  logs = new Map()
  configs = {}
  clusterId = 'scripted'
  leaderEpoch = 0
  versions = { ...VERSIONS }

  /** `world.mirror()` then copies this source. */
  static async with(options?) {
    const world = await Mirrored.with(options)
    const source = new ScriptedSource()
    const { host } = world.simulation.node(ADDRESS.host)
    await world.runUntilSettled(host.network.listen(ADDRESS, (connection) => source.#serve(host, connection)))
    const mirror = world.mirror.bind(world)
    world.mirror = (settings) => mirror({ source: [`${ADDRESS.host}:${ADDRESS.port}`], ...settings })
    return { world, source, target: world.target }
  }

  create(name) {
    return this.logs.set(name, new ScriptedLog()).get(name)
  }

  #serve({ timers }, connection) {
    let pending = Buffer.alloc(0)
    const onBytes = (bytes) => {
      pending = Buffer.concat([pending, bytes])
      if (pending.length < 4 || pending.length < 4 + pending.readInt32BE(0)) return
      const { api, header, reader } = decodeEnvelopedHeader(pending.subarray(4))
      pending = Buffer.alloc(0)
      if (this[api.name] === undefined) return connection.destroy()
      const response = { throttleTimeMs: 0, ...this[api.name](api.request.decode(reader, header.requestApiVersion)) }
      const frame = Buffer.concat([Buffer.alloc(4), encodeEnvelopedResponse(api, header, response)])
      frame.writeInt32BE(frame.length - 4)
      timers.after(api.name === 'Fetch' ? 50 : 0, () => connection.write([frame]))
    }
    connection.start({ onBytes, onDrain() {}, onClose() {} })
  }

  ApiVersions() {
    const apiKeys = Object.entries(this.versions).map(([name, maxVersion]) => ({
      apiKey: apis[name].key,
      minVersion: 0,
      maxVersion,
    }))
    return { errorCode: 0, apiKeys }
  }

  Metadata({ topics }) {
    const { clusterId, leaderEpoch } = this
    const partition = { errorCode: 0, partitionIndex: 0, leaderId: 1, leaderEpoch, replicaNodes: [1], isrNodes: [1] }
    const described = (topics?.map(({ name }) => name) ?? [...this.logs.keys()]).map((name) =>
      this.logs.has(name)
        ? { name, errorCode: 0, partitions: [partition] }
        : { name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] },
    )
    return { brokers: [{ nodeId: 1, ...ADDRESS }], clusterId, controllerId: 1, topics: described }
  }

  Fetch({ topics }) {
    return {
      responses: topics.map(({ topic, partitions: [asked] }) => ({ topic, partitions: [this.#read(topic, asked)] })),
    }
  }

  #read(topic, { fetchOffset, currentLeaderEpoch }) {
    const log = this.logs.get(topic)
    const failed = (errorCode) => ({
      partitionIndex: 0,
      errorCode,
      highWatermark: -1,
      abortedTransactions: null,
      records: null,
    })
    if (log === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if (currentLeaderEpoch >= 0 && currentLeaderEpoch < this.leaderEpoch) return failed(ErrorCode.FENCED_LEADER_EPOCH)
    if (fetchOffset < log.startOffset || fetchOffset > log.endOffset) return failed(ErrorCode.OFFSET_OUT_OF_RANGE)
    const records = Buffer.concat(
      log.batches.filter(({ endOffset }) => endOffset > fetchOffset).map(({ bytes }) => bytes),
    )
    const { endOffset, startOffset: logStartOffset } = log
    return {
      ...failed(0),
      highWatermark: endOffset,
      lastStableOffset: log.stableOffset ?? endOffset,
      logStartOffset,
      records,
    }
  }

  ListOffsets({ topics }) {
    const listed = topics.map(({ name, partitions: [{ timestamp }] }) => {
      const offset = this.logs.get(name)?.[timestamp === -2n ? 'startOffset' : 'endOffset'] ?? -1
      return { name, partitions: [{ partitionIndex: 0, errorCode: 0, timestamp: -1n, offset: BigInt(offset) }] }
    })
    return { topics: listed }
  }

  DescribeConfigs({ resources }) {
    const configs = Object.entries(this.configs).map(([name, value]) => ({
      name,
      value,
      configSource: 1,
      synonyms: [],
    }))
    return { results: resources.map((resource) => ({ ...resource, errorCode: 0, errorMessage: null, configs })) }
  }

  ListGroups() {
    return { errorCode: 0, groups: [] }
  }
}
