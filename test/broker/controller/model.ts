// The controller's deciders on an image in memory, with brokers that exist only as their requests. The topic `a` has
// one partition.

import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { brokerHeartbeat, fenceStale, registerBroker } from '../../../broker/controller/brokers/brokers.ts'
import { assignReplicasToDirs } from '../../../broker/controller/brokers/directories.ts'
import { Sessions } from '../../../broker/controller/brokers/sessions.ts'
import { incrementalAlterConfigs } from '../../../broker/controller/configs.ts'
import type { ControllerState, Decision } from '../../../broker/controller/decision.ts'
import { featureRecords } from '../../../broker/controller/log/bootstrap.ts'
import { alterPartition } from '../../../broker/controller/partitions/alter-partition.ts'
import { alterReassignments } from '../../../broker/controller/partitions/reassignments.ts'
import { createTopics } from '../../../broker/controller/topics/topics.ts'
import { MetadataDelta } from '../../../broker/metadata/delta.ts'
import { FEATURES, MILENA_FEATURE } from '../../../broker/metadata/features.ts'
import { MetadataImage, RESOURCE } from '../../../broker/metadata/image.ts'
import { UNLIMITED } from '../../../broker/network/quotas/mutation-quota.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import type { RequestOf } from '../../../protocol/apis.ts'
import { createTopicsRequest, topicOf } from './harness.ts'

type Proposal = RequestOf<'AlterPartition'>['topics'][number]['partitions'][number]

const uuidOf = (number: number) => `Id${String(number).padStart(19, '0')}A`

export class ControllerModel {
  image = MetadataImage.empty
  /** Otherwise node 1 is the only controller. */
  isExternal = true
  readonly simulation = simulate(1)
  readonly #config = new BrokerConfig()
  readonly #sessions = new Sessions(this.simulation.node('controller').host.clock, 2000, () => 9000)
  readonly #features
  #uuidCount = 0

  /** Brokers 1 to 4 are unfenced; by default 1, 2 and 3 hold the partition, with min.insync.replicas=2. */
  constructor({ hasElr = true, areBrokersMilena = false, replicas = [1, 2, 3], minInsyncReplicas = 2 } = {}) {
    const features = areBrokersMilena ? [...FEATURES, MILENA_FEATURE] : FEATURES
    this.#features = features.map(({ name, min, max }) => ({
      name,
      minSupportedVersion: min,
      maxSupportedVersion: max,
    }))
    const records = featureRecords().filter(({ bytes }) => hasElr || !Buffer.from(bytes).includes('eligible'))
    this.run(() => ({ records, response: null }))
    for (const id of [1, 2, 3, 4]) this.restart(id)
    const assignments = [{ partitionIndex: 0, brokerIds: [...replicas] }]
    const configs = [{ name: 'min.insync.replicas', value: String(minInsyncReplicas) }]
    const topic = topicOf('a', { numPartitions: -1, replicationFactor: -1, assignments, configs })
    this.run((state) => createTopics(state, createTopicsRequest(topic)))
  }

  get partition() {
    return this.image.topics.partition('a', 0)!
  }

  get topicId(): string {
    return this.image.topics.byName('a')!.id
  }

  /** Leader, ISR, ELR and last known ELR. */
  get roles() {
    const { leader, isr, eligibleLeaderReplicas, lastKnownElr } = this.partition
    return [leader, isr, eligibleLeaderReplicas, lastKnownElr]
  }

  epochOf(brokerId: number): bigint {
    return this.image.brokers.get(brokerId)?.epoch ?? -1n
  }

  run<Response>(decide: (state: ControllerState) => Decision<Response>): Response {
    const { image, isExternal } = this
    const state: Partial<ControllerState> = {
      ...{ image, nextOffset: image.offset + 1, clusterId: 'cluster', config: this.#config },
      ...{ host: {}, sessions: this.#sessions, mutations: UNLIMITED, newUuid: () => this.#newUuid(), random: () => 0 },
      quorum: { nodeId: 1, isExternal } as ControllerState['quorum'],
    }
    const { records, response } = decide(state as ControllerState)
    const delta = new MetadataDelta(image)
    for (const record of records) delta.apply(record)
    this.image = delta.finish(image.offset + records.length, 1, 0)
    this.#config.apply(this.image.configs, null)
    return response
  }

  /** A new process registers, and stays fenced. */
  register(brokerId: number, after: 'crash' | 'clean stop' | 'wipe' = 'crash', rack: string | null = null): void {
    this.#sessions.end(brokerId)
    const kept = after === 'wipe' ? undefined : this.image.brokers.get(brokerId)?.logDirs
    const logDirs = [...(kept ?? [this.#newUuid()])]
    const request = {
      ...{ brokerId, clusterId: 'cluster', incarnationId: this.#newUuid(), listeners: [], rack, logDirs },
      features: this.#features,
      isMigratingZkBroker: false,
      previousBrokerEpoch: after === 'clean stop' ? this.epochOf(brokerId) : -1n,
    }
    this.run((state) => registerBroker(state, request))
  }

  /** A new process registers, reports the directory of its replica, and is unfenced. */
  restart(brokerId: number, after: 'crash' | 'clean stop' | 'wipe' = 'crash', rack: string | null = null): void {
    this.register(brokerId, after, rack)
    if (after === 'wipe') {
      const topics = [{ topicId: this.topicId, partitions: [{ partitionIndex: 0 }] }]
      const directories = [{ id: this.image.brokers.get(brokerId)!.logDirs[0]!, topics }]
      this.run((state) => assignReplicasToDirs(state, { brokerId, brokerEpoch: this.epochOf(brokerId), directories }))
    }
    this.heartbeat(brokerId)
  }

  heartbeat(brokerId: number, wantShutDown = false) {
    const request = {
      ...{ brokerId, brokerEpoch: this.epochOf(brokerId), currentMetadataOffset: BigInt(this.image.offset) },
      ...{ wantFence: false, wantShutDown, offlineLogDirs: [], cordonedLogDirs: null },
    }
    return this.run((state) => brokerHeartbeat(state, request))
  }

  fence(...brokerIds: number[]): void {
    for (const id of brokerIds) this.run((state) => fenceStale(state, id, this.epochOf(id)))
  }

  /** A valid proposal of the current leader, but for `fields`. */
  proposalOf(isr: readonly number[], fields: Partial<Proposal> = {}): Proposal {
    const { leaderEpoch, partitionEpoch } = this.partition
    const newIsrWithEpochs = isr.map((brokerId) => ({ brokerId, brokerEpoch: this.epochOf(brokerId) }))
    const valid = { partitionIndex: 0, leaderEpoch, partitionEpoch, newIsr: [], leaderRecoveryState: 0 }
    return { ...valid, newIsrWithEpochs, ...fields }
  }

  propose(isr: readonly number[], fields: Partial<Proposal> = {}, brokerId = this.partition.leader) {
    const topics = [{ topicId: this.topicId, partitions: [this.proposalOf(isr, fields)] }]
    const request = { brokerId, brokerEpoch: this.epochOf(brokerId), topics }
    return this.run((state) => alterPartition(state, request)).topics[0]!.partitions[0]!
  }

  reassign(replicas: number[] | null) {
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, replicas }] }]
    const request = { timeoutMs: 1000, allowReplicationFactorChange: true, topics }
    return this.run((state) => alterReassignments(state, request)).responses[0]!.partitions[0]!.errorCode
  }

  setTopicConfig(name: string, value: string): void {
    const configs = [{ name, configOperation: 0, value }]
    const resources = [{ resourceType: RESOURCE.topic, resourceName: 'a', configs }]
    this.run((state) => incrementalAlterConfigs(state, { resources, validateOnly: false }))
  }

  #newUuid(): string {
    return uuidOf(++this.#uuidCount)
  }
}
