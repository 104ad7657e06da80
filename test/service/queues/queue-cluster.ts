// Simulated nodes with the message service, and a client for the queue API.

import type { Properties } from '../../../broker/config/properties.ts'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import type { Heap } from '../../../host/host.ts'
import { Nodes } from '../../harness/nodes.ts'
import { RestClient, type RestResponse, SERVICE } from '../rest-client.ts'

const METRICS_PORT = 9644
const CALL_LIMIT_MS = 120_000

export interface CallOptions {
  readonly as?: RestClient
  readonly node?: number
}

export interface Received {
  readonly message: { readonly body: unknown }
  readonly handler: string
  readonly partition: number
  readonly message_offset: number
}

export const bodies = (received: readonly Received[]): unknown[] => received.map(({ message }) => message.body)
export const failure = ({ status, body }: RestResponse): [number, number] => [status, body?.code]

export class QueueCluster {
  readonly nodes = new Nodes()
  admin = new RestClient(this.nodes)
  readonly #properties: Properties
  #lastId = 0

  private constructor(properties: Properties) {
    this.#properties = properties
  }

  /** Node 1 is told of `heap`. */
  static async start(count: number, properties: Properties = {}, heap?: Heap): Promise<QueueCluster> {
    await loadForwarders()
    const cluster = new QueueCluster(properties)
    if (heap !== undefined) Object.assign(cluster.nodes.node(1).host, { heap })
    for (let id = 1; id <= count; id++) await cluster.startNode(id)
    await cluster.logIn()
    return cluster
  }

  async logIn(): Promise<void> {
    this.admin = await RestClient.logIn(this.nodes)
  }

  /** A node that runs is killed first. */
  startNode(id: number, properties: Properties = {}): Promise<void> {
    return this.nodes.start(id, {
      ...SERVICE,
      'milena.http.listeners': `http://node${id}:${METRICS_PORT}`,
      ...this.#properties,
      ...properties,
    })
  }

  complete<Result>(promise: Promise<Result>): Promise<Result> {
    return this.nodes.simulation.complete(promise, CALL_LIMIT_MS)
  }

  /** Does not advance the simulation. A string body is sent as it is. */
  begin(method: string, path: string, body?: unknown, { as = this.admin, node = 1 }: CallOptions = {}) {
    const version = path === '/quotas/dms' ? 'v1.0' : 'v2'
    return as.at(node).send(method, `/${version}/${as.projectId}${path}`, body)
  }

  call(method: string, path: string, body?: unknown, options?: CallOptions): Promise<RestResponse> {
    return this.complete(this.begin(method, path, body, options))
  }

  /** Resolves to the response's JSON, and throws unless the call succeeds. */
  async ok(method: string, path: string, body?: unknown, options?: CallOptions): Promise<RestResponse['body']> {
    const { status, text, body: json } = await this.call(method, path, body, options)
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`)
    return json
  }

  /** `queue` and `groups` are paths. */
  async createQueue(definition: object, groups: readonly object[] = [{ name: 'a' }], options?: CallOptions) {
    const created = await this.ok('POST', '/queues', { name: `q${++this.#lastId}`, ...definition }, options)
    const queue = `/queues/${created.id}`
    const added = await this.ok('POST', `${queue}/groups`, { groups }, options)
    const groupIds: string[] = added.groups.map(({ id }: { id: string }) => id)
    const paths = groupIds.map((id) => `${queue}/groups/${id}`)
    const [id, topic] = [String(created.id), String(created.kafka_topic)]
    return { id, topic, queue, group: paths[0]!, groups: paths, groupId: groupIds[0]! }
  }

  send(queue: string, sent: readonly unknown[], options?: CallOptions) {
    return this.ok('POST', `${queue}/messages`, { messages: sent.map((body) => ({ body })) }, options)
  }

  receive(group: string, query = '', options?: CallOptions): Promise<Received[]> {
    return this.ok('GET', `${group}/messages?${query}`, undefined, options)
  }

  /** Entries without a status are successes. */
  ack(path: string, received: readonly { handler: string }[], statuses: string[] = [], options?: CallOptions) {
    const message = received.map(({ handler }, at) => ({ handler, status: statuses[at] ?? 'success' }))
    return this.call('POST', `${path}/ack`, { message }, options)
  }

  /** Produced, consumed, available, dead and available dead, for each group. */
  async counters(queue: string, options?: CallOptions): Promise<Record<string, number>[]> {
    const { groups } = await this.ok('GET', `${queue}/groups?include_deadletter=True`, undefined, options)
    return groups.map((group: Record<string, number>) => ({
      produced: group.produced_messages,
      consumed: group.consumed_messages,
      available: group.available_messages,
      dead: group.produced_deadletters,
      availableDead: group.available_deadletters,
    }))
  }

  async metrics(node = 1): Promise<string[]> {
    const { body } = await this.complete(this.nodes.node(node).http.request(METRICS_PORT, 'GET', '/metrics'))
    return Buffer.concat(body).toString().split('\n')
  }
}
