// A Kafka client inside the broker. It sends any request in the name of a caller that this node has authenticated, or
// of the broker itself, through the same handlers, authorizer and audit log as a request from a listener.
//
//   await client.send(BROKER, 'DeleteTopics', request)                        this node, which asks the controller
//   await client.toLeader(caller, topic, 0, 'ListOffsets', request)
//   await client.toGroupCoordinator(caller, groupId, 'DeleteGroups', request)
//   await listTopics(client.as(caller))                                       the operations in client/admin/
//
// Requests use the highest version that this node serves. Each has a connection of its own, so fetch and share sessions
// do not outlive it. Nothing is retried: null means that no response arrived, and the request may have taken effect.

import type { KafkaClient, RequestOptions } from '../../../client/kafka-client.ts'
import { DiskError } from '../../../host/disk.ts'
import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { type Api, type ApiName, apis, type RequestInputOf, type ResponseOf } from '../../../protocol/apis.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { RequestHeader, ResponseHeader } from '../../../protocol/messages/headers.ts'
import { Reader } from '../../../protocol/reader.ts'
import { array, bytes, int32, string, versions } from '../../../protocol/schema.ts'
import { Writer } from '../../../protocol/writer.ts'
import { decodeEnvelopedHeader } from '../../metadata/envelope.ts'
import { SenderFence } from '../../metadata/sender-fence.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { Requester } from '../../security/audit/audit.ts'
import { Dispatch } from '../dispatch.ts'
import { servedVersions } from '../handlers/handler.ts'
import { handlers, privateHandlers } from '../handlers/table.ts'
import type { Services } from '../services.ts'
import { BROKER } from './broker-requester.ts'
import { CallerClient } from './caller-client.ts'
import { dispatchInProcess } from './in-process.ts'
import { mayArriveLate } from './late-arrival.ts'

export { BROKER }

const forwarded = {
  principal: string(),
  host: string(),
  port: int32(),
  listener: string(),
  frame: bytes(),
  /** null if they are unknown, as they are in version 0. */
  groups: array(string(), { since: 1, nullable: true, default: null }),
}
const forwardingSince = (minVersion: number) =>
  privateCall('ForwardRequest', versions(minVersion, 1, { flexible: 0 }), forwarded, {
    frame: bytes({ nullable: true }),
  })
const ForwardRequest = forwardingSince(0)
/** A node that would ignore the caller's groups does not serve this version. */
const ForwardWithGroups = forwardingSince(1)

const ROWS = [...handlers, ...privateHandlers]
const TIMEOUT_MS = 30_000
const NAMES_ENDPOINTS: ReadonlySet<ApiName> = new Set(['Metadata', 'DescribeCluster', 'FindCoordinator'])

export class LocalClient {
  readonly #services: Services
  readonly #senders = new SenderFence()
  #dispatch: Dispatch<Services> | null = null
  /** Negative, so that they differ from those of the listeners' connections. */
  #lastConnectionId = -1

  /** One for each node: it also handles what the clients of other nodes send here. */
  constructor(services: Services) {
    this.#services = services
    services.privateCalls.serve(ForwardRequest, (request) => this.#handle(request))
  }

  /**
   * Unlike the methods below, this client rejects with ClientError and retries at a group's coordinator. `confirm`
   * runs before each request, and throws if the caller's rights have ended.
   */
  as(caller: Requester & { confirm?(): void }): KafkaClient {
    const { host, nodeId, metadata } = this.#services
    return new CallerClient(host, {
      nodeId,
      isLive: (brokerId) => metadata.image.brokers.get(brokerId)?.fenced === false,
      coordinatorOf: (groupId) => this.#coordinatorOf(groupId),
      toBroker: (brokerId, name, request, options) => {
        caller.confirm?.()
        const sender = NAMES_ENDPOINTS.has(name) ? this.#onKafkaListener(caller) : caller
        return this.toBroker(sender, brokerId, name, request, options)
      },
    })
  }

  /** For requests that any node can handle. Responses name the endpoints of `caller.listener`. */
  send<Name extends ApiName>(caller: Requester, name: Name, request: RequestInputOf<Name>) {
    return this.toBroker(caller, this.#services.nodeId, name, request)
  }

  toLeader<Name extends ApiName>(
    caller: Requester,
    topic: string,
    index: number,
    name: Name,
    request: RequestInputOf<Name>,
  ) {
    return this.toBroker(caller, this.#services.router.leaderOf(topic, index), name, request)
  }

  /** Creates the coordinators' topic if it does not exist. */
  async toGroupCoordinator<Name extends ApiName>(
    caller: Requester,
    groupId: string,
    name: Name,
    request: RequestInputOf<Name>,
  ): Promise<ResponseOf<Name> | null> {
    const brokerId = await this.#coordinatorOf(groupId)
    return brokerId < 0 ? null : await this.toBroker(caller, brokerId, name, request)
  }

  async toBroker<Name extends ApiName>(
    caller: Requester,
    brokerId: number,
    name: Name,
    request: RequestInputOf<Name>,
    { maxVersion = Number.POSITIVE_INFINITY, timeoutMs = TIMEOUT_MS }: RequestOptions = {},
  ): Promise<ResponseOf<Name> | null> {
    const { principal, clientHost: host, clientPort: port, listener, clientId } = caller
    const api: Api = apis[name]
    const row = ROWS.find((one) => one.name === name)
    if (row === undefined) throw new Error(`assertion: ${name} is not served to clients`)
    const version = Math.min(servedVersions(row).maxVersion, maxVersion)
    const writer = new Writer()
    const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 0, clientId }
    RequestHeader.encodeTo(writer, header, api.requestHeaderVersion(version))
    // `Api` has lost the link between a name and its messages, hence the casts.
    api.request.encodeTo(writer, request as never, version)
    const body = {
      principal,
      groups: caller.groups && [...caller.groups],
      host,
      port,
      listener,
      frame: writer.toBytes(),
    }
    const forward = this.#services.authorizer.needsGroups(caller) ? ForwardWithGroups : ForwardRequest
    const call = { ...forward, mayBeRelayed: mayArriveLate(name, request) }
    const reply = await this.#services.privateCalls.toBroker(brokerId, call, body, timeoutMs)
    if (reply?.frame == null) return null
    const reader = new Reader(reply.frame)
    ResponseHeader.decode(reader, api.responseHeaderVersion(version))
    return api.response.decode(reader, version) as ResponseOf<Name>
  }

  /** No broker advertises the listener of a REST caller, who would see neither brokers nor leaders on it. */
  #onKafkaListener(caller: Requester): Requester {
    const { metadata, nodeId } = this.#services
    const names = metadata.image.brokers.get(nodeId)?.endPoints.map(({ name }) => name) ?? []
    return names.includes(caller.listener) ? caller : { ...caller, listener: names[0] ?? caller.listener }
  }

  async #coordinatorOf(groupId: string): Promise<number> {
    const { groups, coordinators, metadata, router } = this.#services
    if (groups.partitionOf(groupId) === undefined) {
      await coordinators.createTopic(GROUP_TOPIC)
      await metadata.catchUp(TIMEOUT_MS)
    }
    const index = groups.partitionOf(groupId)
    return index === undefined ? -1 : router.leaderOf(GROUP_TOPIC, index)
  }

  async #handle({ principal, groups, frame, ...address }: Body<typeof forwarded>) {
    const clientId = principal === BROKER_PRINCIPAL ? decodeEnvelopedHeader(frame).header.clientId : null
    if (!this.#senders.admits(this.#services.metadata.image, principal, clientId)) return { frame: null }
    this.#dispatch ??= new Dispatch(this.#services, ROWS)
    const peer = {
      ...address,
      connectionId: --this.#lastConnectionId,
      securityProtocol: 'PLAINTEXT' as const,
      certificatePrincipal: null,
      principal,
      groups,
    }
    try {
      return { frame: await dispatchInProcess(this.#dispatch, peer, new Uint8Array(frame)) }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#services.host.logger.warn('the records of a response cannot be read', { error: error.message })
      return { frame: null }
    }
  }
}
