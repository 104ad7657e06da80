// How a broker reaches the active controller: Kafka's broker-to-controller requests, as objects. A controller in the
// same process is called directly (controller/channel.ts), any other over the network (peers/remote-channel.ts).

import type { Groups } from '../../protocol/acl.ts'
import type { RequestOf, ResponseInputOf, ResponseOf } from '../../protocol/apis.ts'
import { errorName } from '../../protocol/error-codes.ts'

/** A client's quota on created and deleted partitions, for one request (KIP-599). */
export interface Mutations {
  /** Takes permits for partitions; false: refused, and nothing is taken. */
  admit(partitionCount: number): boolean
  /** How long the client is throttled for the permits taken so far. */
  readonly throttleTimeMs: number
}

/** Requests on which the controller decides. */
export type ControllerApi =
  | 'CreateTopics'
  | 'DeleteTopics'
  | 'CreatePartitions'
  | 'AlterConfigs'
  | 'IncrementalAlterConfigs'
  | 'BrokerRegistration'
  | 'BrokerHeartbeat'
  | 'AllocateProducerIds'
  | 'AssignReplicasToDirs'
  | 'AlterPartition'
  | 'UpdateFeatures'
  | 'ElectLeaders'
  | 'AlterPartitionReassignments'
  | 'ListPartitionReassignments'
  | 'DescribeQuorum'
  | 'AddRaftVoter'
  | 'RemoveRaftVoter'
  | 'UnregisterController'
  | 'UnregisterBroker'
  | 'AlterClientQuotas'
  | 'CreateAcls'
  | 'DeleteAcls'
  | 'AlterUserScramCredentials'
  | 'CreateDelegationToken'
  | 'RenewDelegationToken'
  | 'ExpireDelegationToken'

/** Requests that do no harm when they take effect twice, and are therefore sent again after a lost response. */
export const IDEMPOTENT: ReadonlySet<ControllerApi> = new Set<ControllerApi>([
  'BrokerRegistration',
  'BrokerHeartbeat',
  'AllocateProducerIds',
  'AssignReplicasToDirs',
  'DescribeQuorum',
  'ListPartitionReassignments',
])

/** The client on whose behalf a request is sent. */
export interface ForwardedClient {
  readonly apiVersion: number
  readonly clientId: string | null
  readonly clientHost: string
  readonly principal: string
  readonly groups: Groups
  readonly isTokenAuthenticated?: boolean
}

export interface ControllerSendOptions {
  /** Absent for the broker's own requests. A remote controller gets the client's request in an Envelope. */
  readonly client?: ForwardedClient | undefined
  /** A controller that would ignore the client's groups has to refuse the request. */
  readonly needsGroups?: boolean
  /** The client's quota, for a controller in this process. A remote controller applies its own. */
  readonly mutations?: Mutations | undefined
  /** How long a remote controller may take to be found and to respond. */
  readonly timeoutMs?: number
}

/** A place in the metadata log: the offset of the next record, and the leader epoch of the one before it. */
export interface LogPosition {
  readonly endOffset: number
  readonly epoch: number
}

export interface ControllerChannel {
  /** Why there will never be a controller again, such as a failed metadata log; otherwise null. */
  readonly fault: string | null
  /** The node id of the active controller; -1 while it is unknown. */
  readonly controllerId: number
  /** The controllers are Apache Kafka's. Known once one of them has responded. */
  readonly isKafka?: boolean
  /** Present while the controller is another node that serves private calls. Resolves to null without a response. */
  readonly privateCall?:
    | ((request: RequestOf<'MilenaCall'>, timeoutMs: number) => Promise<ResponseOf<'MilenaCall'> | null>)
    | undefined
  /** Why the node at the controller's address cannot be this cluster's controller. Lasts until a fetch succeeds. */
  readonly mismatch?: string | null
  /**
   * The last committed offset of the metadata log: an image at this offset shows the effect of every response so far.
   * null when only a fetch can tell.
   */
  readonly committedOffset: number | null
  /**
   * @throws {NotCommitted} when the request has not taken effect, or it is unknown whether it has.
   * @throws {TooManyRecords}
   */
  send<Name extends ControllerApi>(
    name: Name,
    request: RequestOf<Name>,
    options?: ControllerSendOptions,
  ): Promise<ResponseInputOf<Name>>
  /**
   * Reads the metadata log. With `wait`, the response is delayed until there are records, the high watermark differs
   * from `highWatermark`, or some time has passed.
   * @throws {NotCommitted} when no controller serves the fetch.
   */
  fetch(position: LogPosition, highWatermark: number, wait: boolean): Promise<FetchedMetadata>
  /**
   * Reads a part of a snapshot, from a byte position on.
   * @throws {NotCommitted}
   */
  fetchSnapshot(id: LogPosition, position: number): Promise<SnapshotPart>
}

export interface FetchedMetadata {
  /** The epoch of the controller that responded. */
  readonly leaderEpoch: number
  /** Tells apart two leaderships that a restore has given the same epoch, if the channel can. */
  readonly leadershipId?: string | null
  /** -1 while a new controller does not know it. */
  readonly highWatermark: number
  /** The batches may reach above the high watermark, and the last one may be cut off. */
  readonly batches: readonly Uint8Array[]
  /** The fetch position is not in the controller's log. */
  readonly isDiverged: boolean
  /** The snapshot to load, because the log does not go back to the fetch position. */
  readonly snapshot: LogPosition | null
}

export interface SnapshotPart {
  readonly bytes: Uint8Array
  /** The size of the whole snapshot. */
  readonly size: number
}

/** The records of a request do not fit into one batch of the metadata log. Nothing has changed. */
export class TooManyRecords extends Error {
  constructor(size: number, limit: number, unit = 'bytes') {
    super(`the request takes ${size} ${unit} of the metadata log, where a batch may have ${limit}: split it up`)
    this.name = 'TooManyRecords'
  }
}

/** Kafka's limit on the records of one metadata batch. */
const MAX_RECORDS = 10_000

/** Refuses a request before the work on it begins: a million hashes take ten seconds. Throws TooManyRecords. */
export function checkCount(records: number): void {
  if (records > MAX_RECORDS) throw new TooManyRecords(records, MAX_RECORDS, 'records')
}

/** Records may not have become committed: the log could not be written, or the leader stopped. */
export class NotCommitted extends Error {
  constructor(reason: string) {
    super(`metadata records were not committed: ${reason}`)
    this.name = 'NotCommitted'
  }
}

/** No controller was reached, or it did not serve the request. The request may have taken effect all the same. */
export class ControllerUnavailable extends NotCommitted {
  constructor(reason: string) {
    super(reason)
    this.message = reason
    this.name = 'ControllerUnavailable'
  }
}

/** As ControllerUnavailable, but the request may be sent to another controller: it had no effect, or is idempotent. */
export class NotDelivered extends ControllerUnavailable {}

/** The node that responded is of another cluster, or of an earlier epoch than the position that was fetched. */
export class OtherLog extends ControllerUnavailable {}

/** The controller refused the Envelope around a client's request, which has therefore not taken effect. */
export class EnvelopeRefused extends ControllerUnavailable {
  readonly errorCode: number

  constructor(errorCode: number) {
    super(`the controller refused the forwarded request: ${errorName(errorCode)}`)
    this.name = 'EnvelopeRefused'
    this.errorCode = errorCode
  }
}
