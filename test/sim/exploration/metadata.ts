// The controller's deciders as a memoized state machine. Images that differ only in their epochs and ids are one state,
// because the deciders merely compare those. A request therefore says which of its epochs are out of date.

import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { assignReplicasToDirs } from '../../../broker/controller/brokers/directories.ts'
import { isInOnlineDirectory } from '../../../broker/controller/decision.ts'
import { alterPartition } from '../../../broker/controller/partitions/alter-partition.ts'
import {
  changePartition,
  isEligible,
  isFsyncEvidence,
  quorumSize,
} from '../../../broker/controller/partitions/partition-change.ts'
import type { MetadataImage, PartitionImage } from '../../../broker/metadata/image.ts'
import { UNKNOWN_BROKER_EPOCH } from '../../../broker/replication/leader/isr.ts'
import { ControllerModel } from '../../broker/controller/model.ts'
import { MIN_ISR, NODE_IDS } from './layout.ts'

const controller = new ControllerModel({ areBrokersMilena: true, replicas: NODE_IDS, minInsyncReplicas: MIN_ISR })
const config = new BrokerConfig()
config.apply(controller.image.configs, null)

/** One decision of the controller. */
export interface Decided {
  readonly metadata: Metadata
  readonly newLeaderEpochs: number
  readonly newPartitionEpochs: number
  /** The broker that has got a new epoch, or 0. */
  readonly registeredId: number
  /** The response to an AlterPartition request. */
  readonly errorCode: number
}

/** An AlterPartition request. Each set has the bit `1 << id` for its brokers. */
export interface IsrRequest {
  readonly senderId: number
  readonly members: number
  readonly withOldEpoch: number
  readonly withoutEpoch: number
  readonly hasOldLeaderEpoch: boolean
  readonly hasOldPartitionEpoch: boolean
}

export function keyOfRequest(request: IsrRequest): number {
  const { senderId, members, withOldEpoch, withoutEpoch, hasOldLeaderEpoch, hasOldPartitionEpoch } = request
  const sets = (members << 8) | (withOldEpoch << 4) | withoutEpoch
  return (sets << 4) | (senderId << 2) | (Number(hasOldLeaderEpoch) << 1) | Number(hasOldPartitionEpoch)
}

const known = new Map<string, Metadata>()

export class Metadata {
  static readonly initial = Metadata.#of(controller.image)
  readonly id = known.size
  readonly partition: PartitionImage
  /** The partition's leader and lists. */
  readonly roles: string
  readonly isFsyncEvidence: boolean
  readonly quorumSize: number
  readonly #image: MetadataImage
  readonly #brokers
  readonly #decisions = new Map<string | number, Decided>()

  constructor(image: MetadataImage) {
    const partition = image.topics.partition('a', 0)!
    const { leader, isr, eligibleLeaderReplicas, lastKnownElr, leaderRecoveryState } = partition
    const lists = `ISR [${isr.toSorted()}], ELR [${eligibleLeaderReplicas}], last known ELR [${lastKnownElr}]`
    this.#image = image
    this.partition = partition
    this.roles = `leader ${leader}${leaderRecoveryState === 0 ? '' : ' (unclean)'}, ${lists}`
    this.isFsyncEvidence = isFsyncEvidence(image, partition, config.logConfigFor('a'))
    this.quorumSize = quorumSize(image, partition, config.logConfigFor('a'))
    this.#brokers = NODE_IDS.map((id) => ({
      isFenced: image.brokers.get(id)!.fenced,
      hasRecordedDisk: isInOnlineDirectory(image.brokers.get(id)!, partition),
      isEligible: isEligible(partition, id),
    }))
  }

  static #of(image: MetadataImage): Metadata {
    const metadata = new Metadata(image)
    const key = String(metadata)
    if (!known.has(key)) known.set(key, metadata)
    return known.get(key)!
  }

  isFenced(id: number): boolean {
    return this.#brokers[id - 1].isFenced
  }

  /** False from a broker's registration with a new disk until it has assigned its replica to that disk. */
  hasRecordedDisk(id: number): boolean {
    return this.#brokers[id - 1].hasRecordedDisk
  }

  isEligible(id: number): boolean {
    return this.#brokers[id - 1].isEligible
  }

  register(id: number, after: 'crash' | 'clean stop' | 'wipe'): Decided {
    return this.#decide(`${after} ${id}`, () => controller.register(id, after))
  }

  fence(id: number): Decided {
    return this.#decide(`fence ${id}`, () => controller.fence(id))
  }

  unfence(id: number): Decided {
    return this.#decide(`unfence ${id}`, () => void controller.heartbeat(id))
  }

  assignDisk(brokerId: number): Decided {
    return this.#decide(`assign ${brokerId}`, () => {
      const { epoch: brokerEpoch, logDirs } = this.#image.brokers.get(brokerId)!
      const topics = [{ topicId: controller.topicId, partitions: [{ partitionIndex: 0 }] }]
      const request = { brokerId, brokerEpoch, directories: [{ id: logDirs[0]!, topics }] }
      controller.run((state) => assignReplicasToDirs(state, request))
    })
  }

  electPreferred(): Decided {
    return this.#decide('preferred', () => {
      const ref = { topic: this.#image.topics.byName('a')!, index: 0, partition: this.partition }
      controller.run((state) => ({ records: changePartition(state, ref, { election: 'preferred' }), response: null }))
    })
  }

  alterPartition(request: IsrRequest): Decided {
    return this.#decide(keyOfRequest(request), () => {
      const has = (set: number, id: number) => (set & (1 << id)) !== 0
      const epochOf = (id: number) =>
        has(request.withoutEpoch, id)
          ? UNKNOWN_BROKER_EPOCH
          : controller.epochOf(id) - BigInt(has(request.withOldEpoch, id))
      const members = NODE_IDS.filter((id) => has(request.members, id))
      const proposal = controller.proposalOf(members, {
        leaderEpoch: this.partition.leaderEpoch - Number(request.hasOldLeaderEpoch),
        partitionEpoch: this.partition.partitionEpoch - Number(request.hasOldPartitionEpoch),
        newIsrWithEpochs: members.map((brokerId) => ({ brokerId, brokerEpoch: epochOf(brokerId) })),
      })
      const sender = { brokerId: request.senderId, brokerEpoch: epochOf(request.senderId) }
      const topics = [{ topicId: controller.topicId, partitions: [proposal] }]
      const response = controller.run((state) => alterPartition(state, { ...sender, topics }))
      return (response.topics[0]?.partitions[0] ?? response).errorCode
    })
  }

  toString(): string {
    const fenced = NODE_IDS.filter((id) => this.isFenced(id))
    const replaced = NODE_IDS.filter((id) => !this.hasRecordedDisk(id))
    return `${this.roles}, fenced [${fenced}]${replaced.length > 0 ? `, new disk [${replaced}]` : ''}`
  }

  #decide(key: string | number, run: () => number | undefined): Decided {
    let decided = this.#decisions.get(key)
    if (decided !== undefined) return decided
    controller.image = this.#image
    const errorCode = run() ?? 0
    decided = {
      metadata: Metadata.#of(controller.image),
      newLeaderEpochs: controller.partition.leaderEpoch - this.partition.leaderEpoch,
      newPartitionEpochs: controller.partition.partitionEpoch - this.partition.partitionEpoch,
      registeredId: NODE_IDS.find((id) => controller.epochOf(id) !== this.#image.brokers.get(id)!.epoch) ?? 0,
      errorCode,
    }
    this.#decisions.set(key, decided)
    return decided
  }
}
