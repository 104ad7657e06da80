// What the controller's pure part sees and says. A function from state and request to records and an answer; nothing
// changes but by the replay of the records, and the answer leaves when they are committed.

import type { ApiError } from '../../protocol/api-error.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { MetadataRecordType } from '../../protocol/messages/metadata-log/frame.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Mutations } from '../metadata/controller-channel.ts'
import { type BrokerImage, DIRECTORY, type MetadataImage, type PartitionImage } from '../metadata/image.ts'
import { type MetadataRecord, newRecord } from '../metadata/records.ts'
import type { Observers } from './observers.ts'
import type { Quorum } from './quorum.ts'
import type { Sessions } from './sessions.ts'

export interface ControllerState {
  /** All records appended so far are in it, committed or not: the next decision follows from the one before. */
  readonly image: MetadataImage
  /** Where the first of the decision's records will stand. */
  readonly nextOffset: number
  readonly clusterId: string
  /** Of the controller's node: defaults for topics, with the dynamic values of the image. */
  readonly config: BrokerConfig
  readonly sessions: Sessions
  /** Where the metadata log stands, and who votes on it. */
  readonly quorum: Pick<Quorum, 'nodeId' | 'leaderEpoch' | 'logEndOffset' | 'highWatermark' | 'voters'>
  readonly observers: Observers
  /** What the client's quota lets it create and delete. */
  readonly mutations: Mutations
  /** Milliseconds of the wall clock. */
  readonly now: number
  readonly newUuid: () => string
  /** An integer in [0, below). */
  readonly random: (below: number) => number
}

export interface Decision<Response> {
  readonly records: readonly MetadataRecord[]
  readonly response: Response
  /** Nothing happens, and the answer says so: it need not wait for what others have appended. */
  readonly isRoutine?: boolean
  /** The records need not take effect together: more than one batch may carry them. */
  readonly divisible?: true
  /** The voters, which stood in a property, are to stand in the log from here on (kraft.version 1). */
  readonly statesVoters?: boolean
}

/** The client has created and deleted more partitions than its quota lets it (KIP-599). */
export const QUOTA_EXCEEDED: ApiError = {
  errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  errorMessage: null,
}

export const NO_ERROR = { errorCode: ErrorCode.NONE, errorMessage: null }

/** Makes records in the versions of the cluster's metadata.version. */
export function recordMaker(image: MetadataImage) {
  return <Type extends MetadataRecordType>(type: Type, value: Parameters<typeof newRecord<Type>>[2]): MetadataRecord =>
    newRecord(type, image.metadataVersion, value)
}

/** Whether new replicas may lead on the broker. */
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
