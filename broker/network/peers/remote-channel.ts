// The channel of a broker whose controller is another process: Apache Kafka's KRaft quorum, or a Milena.
//
// Metadata fetches find the active controller. They try the configured addresses in turn and follow the leader that a
// response names; a node that serves a fetch in the highest epoch seen so far is the controller. All other requests go
// only to that node, and wait while there is none. Source: KafkaRaftClient, NodeToControllerChannelManager.

import { PeerClient, type PeerHost } from '../../../client/connection/peer-client.ts'
import { PeerError } from '../../../client/connection/peer-error.ts'
import type { PeerSecurity } from '../../../client/connection/peer-security.ts'
import type { Address } from '../../../host/network.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import {
  type Api,
  type ApiName,
  apis,
  type RequestInputOf,
  type RequestOf,
  type ResponseInputOf,
  type ResponseOf,
} from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../protocol/errors.ts'
import {
  type ControllerApi,
  type ControllerChannel,
  type ControllerSendOptions,
  ControllerUnavailable,
  EnvelopeRefused,
  type FetchedMetadata,
  type ForwardedClient,
  IDEMPOTENT,
  type LogPosition,
  NotDelivered,
  OtherLog,
  type SnapshotPart,
} from '../../metadata/controller-channel.ts'
import { decodeEnvelopedResponse, encodeEnvelope, versionForController } from '../../metadata/envelope.ts'
import {
  type Fetcher,
  fetchedOf,
  fetchRequest,
  fetchSnapshotRequest,
  STALE_REPORT,
  snapshotPartOf,
} from '../../metadata/fetch-messages.ts'

/** As Kafka's observers. A frozen controller is noticed after this and the request timeout. */
const FETCH_WAIT_MS = 500
const FETCH_BYTES = 1024 * 1024
const SNAPSHOT_BYTES = 8 * 1024 * 1024
/** The first version that names the metadata log by its topic id. */
const MIN_FETCH_VERSION = 13
const DEFAULT_TIMEOUT_MS = 30_000
const RETRY_MS = 20
/** The redirects that one fetch may follow: from a follower to the leader, and from an old epoch to the current one. */
const MAX_REDIRECTS = 3
/** DescribeCluster's endpoint type. */
const CONTROLLERS = 2
/** The requests that only a controller takes. The others must not carry a key, because their client id is audited. */
const KEYED_APIS: ReadonlySet<string> = new Set<ApiName>([
  'AllocateProducerIds',
  'AlterPartition',
  'AssignReplicasToDirs',
  'BrokerHeartbeat',
  'BrokerRegistration',
  'Envelope',
  'Fetch',
  'FetchSnapshot',
])

export interface ControllerAddress extends Address {
  /** Known for the entries of controller.quorum.voters. */
  readonly nodeId?: number
}

export interface RemoteChannelOptions {
  readonly host: PeerHost
  readonly nodeId: number
  /** At least one. */
  readonly controllers: readonly ControllerAddress[]
  /** For one attempt of a fetch, beyond the time that it asks the controller to wait. */
  readonly requestTimeoutMs: number
  readonly security?: PeerSecurity
  /** The client id for which the controller takes requests on a listener for clients (shared-listener.ts). */
  readonly key?: string | null
  /** What an election has already told about the controller. */
  readonly known?: { readonly clusterId: string; readonly leaderEpoch: number }
}

export class RemoteChannel implements ControllerChannel {
  readonly fault = null
  readonly committedOffset = null
  isKafka = false
  /** A node that `askClusterId` has reached serves private calls, as each of several Milena voters does. */
  mayBeVoters = false
  mismatch: string | null = null
  readonly #options: RemoteChannelOptions
  /** The node that the next fetch goes to. */
  #client: PeerClient
  /** Its id, once it has served a fetch; -1 before that and after a failed one. */
  #leaderId = -1
  /** The highest controller epoch seen. */
  #leaderEpoch: number
  #nextController = 1
  #clusterId: string | null
  #isClosed = false

  constructor(options: RemoteChannelOptions) {
    this.#options = options
    this.#leaderEpoch = options.known?.leaderEpoch ?? 0
    this.#clusterId = options.known?.clusterId ?? null
    this.#client = this.#clientOf(options.controllers[0]!)
  }

  get controllerId(): number {
    return this.#leaderId
  }

  get privateCall(): ControllerChannel['privateCall'] {
    const client = this.#client
    if (this.#leaderId < 0 || !client.serves('MilenaCall')) return undefined
    return (request, timeoutMs) =>
      client.send('MilenaCall', request, { timeoutMs }).catch((error: unknown) => {
        if (error instanceof PeerError) return null
        throw error
      })
  }

  close(): void {
    this.#isClosed = true
    this.#client.close()
  }

  /**
   * Asks one controller, active or not, for the id of its cluster. Every later fetch carries that id, so that a
   * controller of another cluster refuses it.
   * @throws {ControllerUnavailable}
   */
  async askClusterId(): Promise<string> {
    const request = { includeClusterAuthorizedOperations: false, endpointType: CONTROLLERS }
    const options = { minVersion: 1, timeoutMs: this.#options.requestTimeoutMs }
    const client = this.#client
    const response = await client
      .send('DescribeCluster', request, options)
      .catch((error) => this.#fail(client, error))
      .finally(() => {
        this.mayBeVoters = client.serves('MilenaCall')
      })
    if (response.errorCode === ErrorCode.MISMATCHED_ENDPOINT_TYPE) {
      this.#fail(client, "this is a broker's listener; name the controller's listener instead")
    }
    if (response.errorCode !== ErrorCode.NONE) this.#fail(client, errorName(response.errorCode))
    this.#clusterId = response.clusterId
    return response.clusterId
  }

  async fetch(position: LogPosition, highWatermark: number, wait: boolean): Promise<FetchedMetadata> {
    const waitMs = wait ? FETCH_WAIT_MS : 0
    const options = { minVersion: MIN_FETCH_VERSION, timeoutMs: waitMs + this.#options.requestTimeoutMs }
    for (let redirects = 0; ; redirects++) {
      const client = this.#client
      const request = fetchRequest(this.#fetcher(FETCH_BYTES), position, highWatermark, waitMs)
      const response = await client.send('Fetch', request, options).catch((error) => this.#fail(client, error))
      const partition = response.responses[0]?.partitions[0]
      if (response.errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) {
        this.mismatch = 'the controller belongs to another cluster now'
        this.#fail(client, errorName(response.errorCode), OtherLog)
      }
      if (partition === undefined) this.#fail(client, errorName(response.errorCode))
      const { leaderId, leaderEpoch } = partition.currentLeader
      const seenEpoch = Math.max(this.#leaderEpoch, position.epoch)
      if (leaderEpoch < seenEpoch) {
        // A member of a Raft quorum may merely lag.
        if (!client.serves('Vote')) this.mismatch = "the controller's metadata log was rolled back"
        // An epoch without a record may have been that of a wrong log, so it proves nothing against this one.
        const kind = leaderEpoch < position.epoch ? OtherLog : ControllerUnavailable
        this.#fail(client, `its controller epoch ${leaderEpoch} is below ${seenEpoch}, which was seen before`, kind)
      }
      const isNewEpoch = leaderEpoch > this.#leaderEpoch
      this.#leaderEpoch = leaderEpoch
      if (partition.errorCode === ErrorCode.NONE) {
        if (client === this.#client) this.#leaderId = leaderId
        // Only a member of a Raft quorum takes votes.
        this.isKafka = client.serves('Vote')
        this.mismatch = null
        return fetchedOf(response)
      }
      const leader = this.#addressOf(leaderId, response)
      const isRedirect = leaderId >= 0 && (isNewEpoch || (leader !== undefined && !isAt(client, leader)))
      if (!isRedirect || redirects === MAX_REDIRECTS) {
        this.#fail(client, leaderId < 0 ? 'no controller is elected' : errorName(partition.errorCode))
      }
      // A node that only corrected the epoch is asked again: the address that it advertises may not be reachable.
      if (partition.errorCode === ErrorCode.FENCED_LEADER_EPOCH) this.#leaderId = -1
      else if (leader !== undefined) this.#moveTo(leader)
    }
  }

  /** Tells the controller that it lacks the metadata of this cluster. Resolves also if it is not reached. */
  async reportStale(clusterId: string): Promise<void> {
    const request = fetchRequest({ ...this.#fetcher(1), clusterId }, STALE_REPORT, -1, 0)
    try {
      await this.#client.send('Fetch', request, { minVersion: MIN_FETCH_VERSION, timeoutMs: FETCH_WAIT_MS })
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
    }
  }

  async fetchSnapshot(id: LogPosition, position: number): Promise<SnapshotPart> {
    const client = this.#client
    const request = fetchSnapshotRequest(this.#fetcher(SNAPSHOT_BYTES), id, position)
    return snapshotPartOf(await client.send('FetchSnapshot', request).catch((error) => this.#fail(client, error)))
  }

  async send<Name extends ControllerApi>(
    name: Name,
    request: RequestOf<Name>,
    { client, needsGroups = false, timeoutMs = DEFAULT_TIMEOUT_MS }: ControllerSendOptions = {},
  ): Promise<ResponseInputOf<Name>> {
    const { clock, timers } = this.#options.host
    const deadline = clock.monotonic() + timeoutMs
    let problem = 'no active controller is known'
    for (let leftMs = timeoutMs; leftMs > 0 && !this.#isClosed; leftMs = deadline - clock.monotonic()) {
      try {
        if (this.#leaderId >= 0) {
          const response = await (client === undefined
            ? this.#sendOwn(name, request, leftMs)
            : this.#forward(apis[name], request, client, needsGroups, leftMs))
          // A decoded response has every field that one to be encoded needs.
          if (response !== null) return response as ResponseInputOf<Name>
          problem = `node ${this.#leaderId} is not the active controller`
        }
      } catch (error) {
        if (!(error instanceof PeerError)) throw error
        problem = error.message
        if (error.reason === 'unsupported' || (error.mayHaveTakenEffect && !IDEMPOTENT.has(name))) {
          throw new ControllerUnavailable(`${name} failed: ${problem}`)
        }
      }
      await sleep(timers, RETRY_MS)
    }
    throw new NotDelivered(`${name} failed: ${problem}`)
  }

  /** null: NOT_CONTROLLER. */
  async #sendOwn<Name extends ControllerApi>(name: Name, request: RequestOf<Name>, timeoutMs: number) {
    const response: object = await this.#client.send(name, request as RequestInputOf<Name>, { timeoutMs })
    if (!('errorCode' in response) || response.errorCode !== ErrorCode.NOT_CONTROLLER) return response
    // A controller that resigns says this of records that it has appended, too.
    if (!IDEMPOTENT.has(name)) throw new ControllerUnavailable(`${name} failed: the controller has resigned`)
    return null
  }

  /** null: NOT_CONTROLLER, after which Kafka's brokers and clients send an admin request again, too. */
  async #forward(
    api: Api,
    request: unknown,
    client: ForwardedClient,
    needsGroups: boolean,
    timeoutMs: number,
  ): Promise<unknown> {
    const version = versionForController(api, request, client.apiVersion, this.#client.maxVersionOf(api))
    if (version === null) throw new EnvelopeRefused(ErrorCode.UNSUPPORTED_VERSION)
    const envelope = encodeEnvelope(api, request, client, version, needsGroups)
    const { errorCode, responseData } = await this.#client.send('Envelope', envelope, { timeoutMs })
    if (errorCode === ErrorCode.NOT_CONTROLLER) return null
    if (errorCode !== ErrorCode.NONE) throw new EnvelopeRefused(errorCode)
    try {
      return decodeEnvelopedResponse(api, version, responseData ?? new Uint8Array(0))
    } catch (error) {
      if (!(error instanceof MalformedRequest)) throw error
      throw new ControllerUnavailable(`the controller's response to ${api.name} is malformed: ${error.message}`)
    }
  }

  #fetcher(maxBytes: number): Fetcher {
    return { nodeId: this.#options.nodeId, clusterId: this.#clusterId, leaderEpoch: this.#leaderEpoch, maxBytes }
  }

  #addressOf(nodeId: number, { nodeEndpoints }: ResponseOf<'Fetch'>): Address | undefined {
    return [...this.#options.controllers, ...nodeEndpoints].find((node) => node.nodeId === nodeId)
  }

  /** Goes on to the next configured controller, unless another request has done so already. */
  #fail(client: PeerClient, cause: unknown, Failure = ControllerUnavailable): never {
    if (typeof cause !== 'string' && !(cause instanceof PeerError)) throw cause
    const { controllers } = this.#options
    if (client === this.#client) this.#moveTo(controllers[this.#nextController++ % controllers.length]!)
    const { host, port } = client.address
    const message = typeof cause === 'string' ? `${host}:${port}: ${cause}` : cause.message
    throw new Failure(message)
  }

  /** Requests in flight to the previous node fail: a frozen process would never respond to them. */
  #moveTo(address: Address): void {
    this.#leaderId = -1
    if (this.#isClosed || isAt(this.#client, address)) return
    this.#client.close()
    this.#client = this.#clientOf(address)
  }

  #clientOf({ host, port }: Address): PeerClient {
    const { nodeId, key, security } = this.#options
    const clientId = (api: string) => (key && KEYED_APIS.has(api) ? key : `broker-${nodeId}`)
    return new PeerClient(this.#options.host, { host, port }, clientId, security)
  }
}

function isAt({ address }: PeerClient, { host, port }: Address): boolean {
  return address.host === host && address.port === port
}
