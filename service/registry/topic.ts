// The first partition of the registry's topic, wherever it is led. Only Kafka's own requests are used, so the leader
// may be a node without a registry, or a Kafka broker.

import { BROKER, isMilena, type LocalClient, mirrorOf, type ServicePort } from '../../broker/api/service-port.ts'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { alterTopicConfigs } from '../../client/admin/configs.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { asClientError, ClientError } from '../../client/errors.ts'
import type { FetchedPartition } from '../../client/records/decode.ts'
import type { RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { countNodesOf } from '../../protocol/broker-ids.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { batchProducerId } from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { eachBatch } from '../../protocol/records/cursor.ts'
import {
  FIRST_REGISTRY_PRODUCER_ID,
  PROTECTION,
  protectionIn,
  REGISTRY_TOPIC_CONFIGS,
} from '../../protocol/registry-topic.ts'
import type { TopicRecord } from '../../schemas/topic-records.ts'
import { unavailable } from '../errors.ts'
import { notPermitted, RegistryError } from './errors.ts'

const TIMEOUT_MS = 3_000
const FETCH_SIZE = 1024 * 1024
const [LATEST, EARLIEST] = [-1n, -2n]
const WANTED_REPLICAS = 3
/** Every release of Milena serves these versions. */
const VERSIONS = { ListOffsets: 7, Fetch: 13, Produce: 11 }

/** The leader has the batch, or has another one for its offset. */
const DECIDED: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
])

/** A replica's responses to a request for the leader, if it knows of no later epoch. */
const FOLLOWING: ReadonlySet<number> = new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_LEADER_EPOCH])

/** The partition under one leader. Offsets that were read in one term may mean other records in the next. */
export interface Term {
  readonly topicId: string
  readonly leader: number
  readonly leaderEpoch: number
  readonly isr: readonly number[]
}

/** The last offsets of the batches that Milena's nodes have written. A new version is alone in its batch. */
export function ownOffsets({ records }: FetchedPartition): Set<number> {
  const offsets = new Set<number>()
  if (records === null) return offsets
  for (const { view, position, lastOffset } of eachBatch([records])) {
    if (batchProducerId(view, position) >= FIRST_REGISTRY_PRODUCER_ID) offsets.add(lastOffset)
  }
  return offsets
}

/** Its methods make one attempt, and reject with the CommonError `unavailable` if that fails. */
export class SchemasTopic {
  readonly name: string
  readonly #services: ServicePort
  readonly #client: LocalClient

  constructor(services: ServicePort, client: LocalClient) {
    this.name = services.config.get('milena.registry.topic')
    this.#services = services
    this.#client = client
  }

  /** null if the topic does not exist. */
  async term(): Promise<Term | null> {
    const { metadata } = this.#services
    // Another node may have created the topic a moment ago.
    if (metadata.image.topics.byName(this.name) === undefined && !(await metadata.catchUp(TIMEOUT_MS))) {
      throw this.#problem('the controller does not respond')
    }
    const topic = metadata.image.topics.byName(this.name)
    if (topic === undefined) return null
    const { leader, leaderEpoch, isr } = topic.partitions[0]!
    return { topicId: topic.id, leader, leaderEpoch, isr }
  }

  /** A new leader refuses this until its high watermark covers every acknowledged record (KIP-207). */
  async endOffset(term: Term): Promise<number> {
    return Number(this.#checked(await this.#listOffset(term, LATEST)).offset)
  }

  /**
   * Rejects unless the term's leader still leads. One that is cut off does not know that it has been replaced, but its
   * successor is one of the in-sync replicas, and would refuse the old epoch.
   */
  async confirm(term: Term): Promise<void> {
    const followers = term.isr.filter((id) => id !== term.leader)
    const results = await Promise.all(followers.map((leader) => this.#listOffset({ ...term, leader }, LATEST)))
    if (results.every((result) => result !== undefined && FOLLOWING.has(result.errorCode))) return
    throw this.#problem('its leader may have been replaced')
  }

  /** Resolves to the log's start offset instead if the records at `offset` have been deleted. */
  async fetch(term: Term, offset: number): Promise<FetchedPartition | number> {
    const place = { partition: 0, currentLeaderEpoch: term.leaderEpoch }
    const partitions = [{ ...place, fetchOffset: BigInt(offset), partitionMaxBytes: FETCH_SIZE }]
    const topics = [{ topic: this.name, topicId: term.topicId, partitions }]
    const response = await this.#send(term, 'Fetch', {
      isolationLevel: 0,
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: FETCH_SIZE,
      topics,
    })
    const fetched = response?.responses[0]?.partitions[0]
    if (fetched?.errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) return this.#checked(fetched)
    return Number(this.#checked(await this.#listOffset(term, EARLIEST)).offset)
  }

  /**
   * Appends the records unless another node has appended some for the same `endOffset`. The batch's producer id is
   * derived from that offset and its sequence is 0, so the leader's check for duplicates admits only the first such
   * batch. Resolves once the leader has decided; only the log shows whose batch it took. Can be repeated safely.
   *
   * Does nothing once the term has ended in which the offset was read. The log may be shorter now, and a batch below
   * its own offset would keep out every batch for that offset.
   */
  async appendAt(readIn: Term | null, endOffset: number, records: readonly TopicRecord[]): Promise<void> {
    const term = await this.term()
    if (term === null || term.topicId !== readIn?.topicId || term.leaderEpoch !== readIn.leaderEpoch) return
    const batch = buildBatch({
      records: records.map(({ key, value }) => ({
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
      })),
      timestamp: this.#services.host.clock.now(),
      producerId: FIRST_REGISTRY_PRODUCER_ID + BigInt(endOffset),
      producerEpoch: 0,
      baseSequence: 0,
    })
    const topicData = [{ name: this.name, topicId: term.topicId, partitionData: [{ index: 0, records: batch }] }]
    const response = await this.#send(term, 'Produce', { acks: -1, timeoutMs: TIMEOUT_MS, topicData })
    const result = response?.responses[0]?.partitionResponses[0]
    if (result?.errorCode === ErrorCode.MESSAGE_TOO_LARGE || result?.errorCode === ErrorCode.RECORD_LIST_TOO_LARGE) {
      const message = `The change takes ${batch.length} bytes, which exceeds max.message.bytes of ${this.name}.`
      throw new RegistryError('too-large', message)
    }
    if (result === undefined || !DECIDED.has(result.errorCode)) this.#checked(result)
  }

  /** Whether retention may delete schemas. */
  get losesRecords(): boolean {
    const { cleanupPolicy, retentionMs, retentionBytes } = this.#services.config.confirmedLogConfigFor(this.name)
    return cleanupPolicy.includes('delete') && (retentionMs >= 0 || retentionBytes >= 0)
  }

  checkNotMirrored(): void {
    const mirror = mirrorOf(this.#services.metadata.image.configs, this.name)
    if (mirror === null) return
    const advice = `change schemas at its source until ${this.name} is promoted`
    throw notPermitted(`The registry is read-only while the mirror ${mirror} fills it; ${advice}.`)
  }

  /** Before a write: creates the topic, or stops retention in one that a client has created with the defaults. */
  async prepare(): Promise<void> {
    const term = await this.term()
    this.checkNotMirrored()
    try {
      if (term === null) await this.#create()
      else if (this.losesRecords) await this.#stopRetention()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (error.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw this.#problem(error.message)
    }
    if ((await this.term()) === null) throw this.#problem('it is being created')
    if (this.losesRecords) throw this.#problem('retention would delete schemas; set its cleanup.policy to compact')
    await this.#checkOtherPartitions()
  }

  /** Before a write: keeps other registries and clients from appending to a topic that one of them has created. */
  async takeOver(): Promise<void> {
    const { host, metadata } = this.#services
    const own = metadata.image.configs.of(RESOURCE.topic, this.name)
    if (own.has(PROTECTION) || protectionIn(own) === 'full') return
    // Without a policy of its own, the topic would follow a change of the cluster's default.
    const configs = { [PROTECTION]: 'full', 'cleanup.policy': own.get('cleanup.policy') ?? 'compact' }
    const [error] = await alterTopicConfigs(this.#client.as(BROKER), new Map([[this.name, configs]])).catch(
      (thrown) => [asClientError(thrown)],
    )
    if (error === undefined)
      host.logger.info('registry: clients can no longer write to the topic', { topic: this.name })
    // Kafka's controller does not know the config, and the change must not depend on it. The next one tries again.
    else host.logger.warn('registry: clients can still write to the topic', { topic: this.name, error: error.message })
  }

  /** A copy into an automatically created topic spreads the schemas, and the ids of most would be issued again. */
  async #checkOtherPartitions(): Promise<void> {
    const topic = this.#services.metadata.image.topics.byName(this.name)
    if (topic === undefined) return
    for (const [index, partition] of topic.partitions.entries()) {
      if (index === 0) continue
      const term = { ...partition, topicId: topic.id }
      const offsetAt = async (at: bigint) => this.#checked(await this.#listOffset(term, at, index)).offset
      if ((await offsetAt(EARLIEST)) === (await offsetAt(LATEST))) continue
      const advice = `set ${PROTECTION}=off on it, copy all schemas to partition 0, and delete the other records`
      throw notPermitted(`Partition ${index} of ${this.name} has records, which the registry does not read; ${advice}.`)
    }
  }

  async #listOffset(term: Term, timestamp: bigint, partitionIndex = 0) {
    const partitions = [{ partitionIndex, currentLeaderEpoch: term.leaderEpoch, timestamp }]
    const request = { replicaId: -1, timeoutMs: TIMEOUT_MS, topics: [{ name: this.name, partitions }] }
    const response = await this.#send(term, 'ListOffsets', request)
    return response?.topics[0]?.partitions[0]
  }

  async #create(): Promise<void> {
    const { config, metadata } = this.#services
    const wanted = Math.min(WANTED_REPLICAS, countNodesOf(metadata.image.brokers))
    const replicationFactor = Math.max(config.get('offsets.topic.replication.factor'), wanted)
    const configs = {
      ...REGISTRY_TOPIC_CONFIGS,
      'min.insync.replicas': replicationFactor >= WANTED_REPLICAS ? '2' : '1',
    }
    await createTopic(this.#client.as(BROKER), { name: this.name, partitions: 1, replicationFactor, configs })
  }

  async #stopRetention(): Promise<void> {
    const { host, metadata } = this.#services
    const changes = new Map([[this.name, { 'cleanup.policy': 'compact' }]])
    const [error] = await alterTopicConfigs(this.#client.as(BROKER), changes)
    if (error !== undefined) throw this.#problem(`its cleanup.policy cannot be set to compact: ${error.message}`)
    host.logger.warn('registry: cleanup.policy is now compact, because retention would delete schemas', {
      topic: this.name,
    })
    await metadata.catchUp(TIMEOUT_MS)
  }

  /** A Milena node takes the request as the broker's own. A Kafka broker applies its ACLs to this node's login. */
  async #send<Name extends keyof typeof VERSIONS>(
    { leader }: Term,
    api: Name,
    request: RequestInputOf<Name>,
  ): Promise<ResponseOf<Name> | null> {
    const { metadata, router, nodeId } = this.#services
    const broker = metadata.image.brokers.get(leader)
    if (broker === undefined) throw this.#problem('it has no leader')
    const timeoutMs = api === 'Produce' ? 2 * TIMEOUT_MS : TIMEOUT_MS
    if (leader === nodeId || isMilena(broker)) {
      return await this.#client.toBroker(BROKER, leader, api, request, { maxVersion: VERSIONS[api], timeoutMs })
    }
    return await router.toBroker<Name, ResponseOf<Name> | null>(leader, {
      api,
      timeoutMs,
      request: () => request,
      result: (response) => response,
      local: () => null,
      unavailable: () => null,
    })
  }

  #checked<Result extends { readonly errorCode: number }>(result: Result | undefined): Result {
    if (result === undefined) throw this.#problem('its leader does not respond')
    if (result.errorCode !== ErrorCode.NONE) throw this.#problem(`its leader says ${errorName(result.errorCode)}`)
    return result
  }

  #problem(reason: string) {
    return unavailable(`The topic ${this.name} is unavailable: ${reason}.`)
  }
}
