// One run of a scenario against one broker: it sends requests, goes on from what is answered, and keeps every answer
// under the request's label, to be compared with the other broker's.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Api, type ApiName, apis, type RequestInputOf, type ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { Normaliser, type Plain } from './normalise.ts'
import { type Answer, Peer } from './peer.ts'

export type Scenario = (session: Session) => Promise<void>

/** Where a broker is reached, and its controller past it. */
export interface Endpoints {
  readonly bootstrap: string
  readonly controller: string
  /** Its log directory, where it can be read. */
  readonly dataDir: string | undefined
  /** Who logs in, if the listeners use SASL. */
  readonly user: string | undefined
  /** Whether the round compares the versions that Kafka 4 has dropped. */
  readonly isOld: boolean
  /** For a broker that is not on the real network. */
  readonly transport?: Transport
}

export interface Transport {
  peer(address: string, user?: string): Peer
  sleep(ms: number): Promise<void>
}

const REAL: Transport = { peer: (address, user) => new Peer(address, user), sleep }

export interface Entry {
  readonly api: string
  readonly label: string
  readonly response: Plain
}

/** Kafka, too, is slow on a machine that is. */
const settleMs = 120_000

export class Session {
  readonly transcript: Entry[] = []
  readonly #endpoints: Endpoints
  readonly #transport: Transport
  readonly #broker: Peer
  readonly #controller: Peer
  /** What the controller is asked; all else goes to the broker. */
  #ofController: ReadonlySet<string> = new Set()
  readonly #others: Peer[] = []
  readonly #normaliser: Normaliser

  constructor(endpoints: Endpoints, ofWalk = false) {
    this.#endpoints = endpoints
    this.#transport = endpoints.transport ?? REAL
    this.#broker = this.#transport.peer(endpoints.bootstrap, endpoints.user)
    this.#controller = this.#transport.peer(endpoints.controller, endpoints.user)
    this.#normaliser = new Normaliser(endpoints.bootstrap, endpoints.dataDir, ofWalk)
  }

  close(): void {
    for (const peer of [this.#broker, this.#controller, ...this.#others]) peer.close()
  }

  sleep(ms: number): Promise<void> {
    return this.#transport.sleep(ms)
  }

  /** The versions of an API that this round compares, or those in a range. */
  versionsOf(name: ApiName, first = 0, last = Number.POSITIVE_INFINITY): number[] {
    if (!this.#endpoints.isOld) return versionsOf(name, first, last)
    const { oldestVersion, minVersion } = apis[name]
    return range(Math.max(first, oldestVersion), Math.min(last, minVersion - 1))
  }

  /** From here on these go to the controller, and so do connections of their own. */
  askController(names: readonly ApiName[]): void {
    this.#ofController = new Set(names)
  }

  get asksController(): boolean {
    return this.#ofController.size > 0
  }

  #peer(name: ApiName): Peer {
    return this.#ofController.has(name) ? this.#controller : this.#broker
  }

  /** Another connection of the same session, for requests that wait for each other. */
  connection(): Peer {
    const peer = this.#transport.peer(this.asksController ? this.#endpoints.controller : this.#endpoints.bootstrap)
    this.#others.push(peer)
    return peer
  }

  /** New connections on which another user logs in. */
  connectionsOf(user: string): { readonly broker: Peer; readonly controller: Peer } {
    const broker = this.#transport.peer(this.#endpoints.bootstrap, user)
    const controller = this.#transport.peer(this.#endpoints.controller, user)
    this.#others.push(broker, controller)
    return { broker, controller }
  }

  /** Undefined when the broker did not answer with a body; that is kept, too. */
  async ask<N extends ApiName>(
    label: string,
    name: N,
    version: number,
    body: RequestInputOf<N>,
    peer = this.#peer(name),
  ): Promise<ResponseOf<N> | undefined> {
    const response = await peer.request(name, version, body)
    return this.#keep(`${label}, v${version}`, name, response)
  }

  /** Asks until it holds, since a broker may take its time to make a change known; keeps the last answer. */
  async settled<N extends ApiName>(
    label: string,
    name: N,
    version: number,
    body: RequestInputOf<N>,
    holds: (body: ResponseOf<N>) => boolean,
  ): Promise<ResponseOf<N> | undefined> {
    const end = performance.now() + settleMs
    for (;;) {
      const response = await this.#peer(name).request(name, version, body)
      if (performance.now() > end || response.kind !== 'body' || holds(response.body))
        return this.#keep(`${label}, v${version}`, name, response)
      await this.sleep(25)
    }
  }

  /** A request whose body is spelt out; after one that is not answered the connection is another. */
  async spelt(label: string, name: ApiName, version: number, body: Uint8Array): Promise<void> {
    const peer = this.#peer(name)
    const response = await peer.requestSpelt(name, version, body, 3000)
    if (response.kind !== 'body') peer.close()
    this.#keep(`${label}, v${version}`, name, response, this.#normaliser.fork())
  }

  /** Any bytes, with any size before them. */
  async raw(label: string, api: string, bytes: (peer: Peer) => Uint8Array, size?: number): Promise<void> {
    const peer = this.connection()
    const response = await peer.exchange(bytes(peer), size, 3000)
    this.#keep(label, api, response)
    peer.close()
  }

  /** Part of the scene, not of the comparison: it must be answered. */
  async get<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInputOf<N>,
    peer = this.#peer(name),
  ): Promise<ResponseOf<N>> {
    const response = await peer.request(name, version, body)
    if (response.kind !== 'body') throw new Error(`${name} v${version}: ${response.kind}`)
    return response.body
  }

  /** An answer that came while others were asked for. */
  note<N extends ApiName>(label: string, name: N, version: number, body: ResponseOf<N>): void {
    this.#keep(`${label}, v${version}`, name, { kind: 'body', body })
  }

  #keep<Body>(
    label: string,
    api: string,
    response: Answer<Body>,
    normaliser: Normaliser = this.#normaliser,
  ): Body | undefined {
    const plain =
      response.kind === 'body'
        ? normaliser.plain(response.body)
        : { [response.kind]: 'reason' in response ? response.reason : true }
    this.transcript.push({ api, label, response: plain })
    return response.kind === 'body' ? response.body : undefined
  }

  /** Creates a topic and waits until the broker leads its partitions; returns its id. */
  async topic(name: string, partitions = 1, configs: Readonly<Record<string, string>> = {}): Promise<string> {
    const rows = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
    const topics = [{ name, numPartitions: partitions, replicationFactor: 1, assignments: [], configs: rows }]
    const created = await this.get('CreateTopics', 7, { topics, validateOnly: false })
    const code = created.topics[0]?.errorCode
    if (code !== ErrorCode.NONE) throw new Error(`creating ${name}: error code ${code}`)
    const end = performance.now() + settleMs
    for (;;) {
      // Known is not yet served: the partitions must answer, too.
      const body = await this.get('Metadata', 12, {
        topics: [{ name, topicId: ZERO_UUID }],
        allowAutoTopicCreation: false,
      })
      const asked = Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1n }))
      const offsets = await this.get('ListOffsets', 7, { replicaId: -1, topics: [{ name, partitions: asked }] })
      const rows = [...(body.topics[0]?.partitions ?? []), ...(offsets.topics[0]?.partitions ?? [])]
      if (rows.length === 2 * partitions && rows.every((row) => row.errorCode === ErrorCode.NONE)) {
        const { topicId } = body.topics[0]!
        this.#normaliser.plain({ topicId }) // the first topic has the first name, wherever its id will appear
        return topicId
      }
      if (performance.now() > end) throw new Error(`no leader for ${name}`)
      await this.sleep(25)
    }
  }

  /** Until the group's coordinator can be asked. */
  async coordinator(group: string): Promise<void> {
    const end = performance.now() + settleMs
    for (;;) {
      const found = await this.get('FindCoordinator', 4, { keyType: 0, coordinatorKeys: [group] })
      const listed = await this.get('OffsetFetch', 7, { groupId: group, topics: null, requireStable: false })
      if (found.coordinators[0]?.errorCode === ErrorCode.NONE && listed.errorCode === ErrorCode.NONE) return
      if (performance.now() > end) throw new Error(`no coordinator for ${group}`)
      await this.sleep(50)
    }
  }
}

/** Every stable version of an API, or those in a range. */
export function versionsOf(name: ApiName, first = 0, last = Number.POSITIVE_INFINITY): number[] {
  const api: Api = apis[name]
  const max = Math.min(last, api.latestVersionUnstable ? api.maxVersion - 1 : api.maxVersion)
  return range(Math.max(first, api.minVersion), max)
}

const range = (min: number, max: number): number[] => Array.from({ length: max - min + 1 }, (_, i) => min + i)

export { ZERO_UUID }
