// The input and output of a decider: a function from state and request to records and a response. The metadata changes
// only by replaying the records, and the response is sent when they are committed.

import type { Host } from '../../host/host.ts'
import type { ApiError } from '../../protocol/api-error.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { MetadataRecordType } from '../../protocol/messages/metadata-log/frame.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Mutations } from '../metadata/controller-channel.ts'
import { type BrokerImage, DIRECTORY, type MetadataImage, type PartitionImage } from '../metadata/image.ts'
import { type MetadataRecord, newRecord } from '../metadata/records.ts'
import type { Sessions } from './brokers/sessions.ts'
import type { Draft } from './draft.ts'
import type { Observers } from './log/observers.ts'
import type { Quorum } from './log/quorum.ts'

/** Longer than the usual session of a broker, so that a successor which has failed is fenced instead of elected. */
export const HAND_OVER_LIMIT_MS = 5000
/** For a decision that a failing or stopping broker is waiting for. */
export const URGENT_HAND_OVER_LIMIT_MS = 500

export type IsBehind = (move: { topicId: string; index: number; leaderEpoch: number; successorId: number }) => boolean

export interface ControllerState {
  /** Absent if the decision has to be made in this turn. */
  readonly draft?: Draft | undefined
  /** Includes uncommitted records, so that each decision builds on the previous one. */
  readonly image: MetadataImage
  /** The offset that the decision's first record will get. */
  readonly nextOffset: number
  readonly clusterId: string
  /** The configuration of the controller's node, with the image's dynamic values. It supplies topic defaults. */
  readonly config: BrokerConfig
  /** The brokers' heaps are taken to be as large as the controller's. */
  readonly host: Pick<Host, 'heap' | 'logger'>
  readonly sessions: Sessions
  /** The offsets and the voters of the metadata log. */
  readonly quorum: Pick<
    Quorum,
    'nodeId' | 'leaderEpoch' | 'logEndOffset' | 'highWatermark' | 'voters' | 'voterChanges' | 'isExternal'
  >
  readonly observers: Observers
  /** The client's quota for creating and deleting partitions. */
  readonly mutations: Mutations
  /** The client's principal; empty for the requests of brokers and for the controller's own work. */
  readonly principal: string
  /** The client's address; empty if `principal` is. */
  readonly clientHost: string
  /** Whether a successor still lacks acknowledged records after the whole wait for a hand-over (hand-overs.ts). */
  readonly isBehind?: IsBehind
  /** Wall-clock time in milliseconds. */
  readonly now: number
  readonly newUuid: () => string
  /** An integer in [0, below). */
  readonly random: (below: number) => number
}

export interface Decision<Response> {
  readonly records: readonly MetadataRecord[]
  readonly response: Response
  /** The response changes nothing and does not wait for the commit of other requests' records. */
  readonly isRoutine?: boolean
  /** The records need not take effect together: more than one batch may carry them. */
  readonly divisible?: true
  /** The voters move from the static configuration into the log (kraft.version 1). */
  readonly statesVoters?: boolean
  /** A change outside the log. It begins once the records are committed, and its result replaces `response`. */
  readonly finish?: () => Promise<Response>
  /** How long the leaders that it replaces get to hand over, if not HAND_OVER_LIMIT_MS. It is 0 after a failure. */
  readonly handOverLimitMs?: number
  /** Undoes what the decider has changed in memory, because the decision will be made again after a hand-over. */
  readonly onDiscarded?: () => void
}

/** The client has exceeded its quota for creating and deleting partitions (KIP-599). */
export const QUOTA_EXCEEDED: ApiError = {
  errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  errorMessage: null,
}

export const NO_ERROR = { errorCode: ErrorCode.NONE, errorMessage: null }

/** Builds records in the versions that the cluster's metadata.version requires. */
export function recordMaker(image: MetadataImage) {
  return <Type extends MetadataRecordType>(type: Type, value: Parameters<typeof newRecord<Type>>[2]): MetadataRecord =>
    newRecord(type, image.metadataVersion, value)
}

/** Whether the broker is registered, unfenced and not in controlled shutdown. */
export function isActive(broker: BrokerImage | undefined): boolean {
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown
}

/** The id of the log directory that holds a broker's replica; null if none is recorded. */
export function directoryOf(partition: PartitionImage, brokerId: number): string | null {
  const directory = partition.directories[partition.replicas.indexOf(brokerId)] ?? DIRECTORY.unassigned
  return directory === DIRECTORY.unassigned || directory === DIRECTORY.migrating ? null : directory
}

/** Also true if the replica's directory is not recorded. */
export function isInOnlineDirectory({ id, logDirs }: BrokerImage, partition: PartitionImage): boolean {
  const directory = directoryOf(partition, id)
  return directory === null || logDirs.length === 0 || logDirs.includes(directory)
}

/** Whether the broker is active and its replica is not in a failed directory. Source: LeaderAcceptor. */
export function canLead(broker: BrokerImage | undefined, partition: PartitionImage): boolean {
  return broker !== undefined && isActive(broker) && isInOnlineDirectory(broker, partition)
}
