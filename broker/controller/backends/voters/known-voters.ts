// What one node knows of the voters: their newest list, and where each of them responds. The nodes pass the list on in
// DescribeVoter, in both directions, so it spreads also while the voters have no majority.
//
// A voter is looked for at its address in the list first, and then at those of the settings, because all machines may
// have changed their addresses at once. Every response names its node and its quorum, so a wrong address does no harm.

import type { Host } from '../../../../host/host.ts'
import { type Address, type Connection, formatAddress, NetworkError } from '../../../../host/network.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import type { ControllerEntry, VoterEntry } from '../../../config/controllers.ts'
import type { ListenerAddress } from '../../../network/listeners.ts'
import { type Description, OTHER_QUORUM, stateOf } from './calls.ts'
import { idsIn, type VoterList, voterIn } from './list/list.ts'
import type { KnownQuorum } from './rule.ts'
import { type ClientNode, VoterClient } from './voter-client.ts'

export const POLL_INTERVAL_MS = 1000
const SAVE_RETRY = { firstMs: 1000, maxMs: 30_000 }
/** For a voter whose address neither the list nor the settings have, until another voter has told its address. */
const UNKNOWN: Address = { host: 'unknown', port: 0 }

export interface Poll {
  /** By node id: the response of another node, or why there is none. */
  readonly statuses: ReadonlyMap<number, Description | string>
  /** The addresses of the settings at which no controller of this quorum responds. */
  readonly silent: readonly { readonly entry: ControllerEntry; readonly error: NetworkError }[]
  /** The ids of the nodes at the other addresses of the settings, with this node's if it is named. */
  readonly namedIds: readonly number[]
  /** Whether every call has ended. */
  readonly isComplete: boolean
}

export interface KnownVotersOptions {
  readonly host: Host
  /** null in a process that is no controller. */
  readonly self: { readonly nodeId: number; readonly processId: string } | null
  /** Whom to ask first. */
  readonly settings: readonly ControllerEntry[]
}

export const responsesIn = ({ statuses }: Poll): Description[] =>
  [...statuses.values()].filter((found) => typeof found !== 'string')

export class KnownVoters {
  /** The addresses of the settings that were silent when all voters last responded. */
  staleSettings: readonly ControllerEntry[] = []
  readonly #options: KnownVotersOptions
  readonly #listeners = new Set<() => void>()
  /** By address. */
  readonly #clients = new Map<string, VoterClient>()
  /** These three are by node id: where it has responded among the settings, where others say it is, and the choice. */
  readonly #named = new Map<number, Address>()
  readonly #told = new Map<number, Address>()
  readonly #inUse = new Map<number, Address>()
  #quorum: KnownQuorum | null = null
  #node: ClientNode | null = null
  #saving: Task | null = null
  #isClosed = false

  constructor(options: KnownVotersOptions) {
    this.#options = options
  }

  /** To be called at each start of the node's parts, which load the keys and the login anew. */
  connectAs(node: ClientNode): void {
    this.disconnect()
    this.#node = node
  }

  /** null until `follow` is called. */
  get quorum(): KnownQuorum | null {
    return this.#quorum
  }

  get otherIds(): number[] {
    const ids = this.#quorum === null ? [...this.#told.keys()] : idsIn(this.#quorum.list)
    return ids.filter((id) => id !== this.#options.self?.nodeId)
  }

  /** With an empty directory, a voter with such settings would begin a cluster of its own. */
  get namesOnlyItself(): boolean {
    const { settings, self } = this.#options
    if (self === null || this.otherIds.length === 0) return false
    return settings.every((entry) => this.#addressesOf(self.nodeId).some((own) => isSameAddress(own, entry)))
  }

  /** The name of the listener at which this node reaches the controllers. */
  get listenerName(): string {
    return this.#node!.listeners.toControllers!
  }

  /** From here on, the nodes of other quorums count as silent. An older list of the same quorum changes nothing. */
  follow(quorum: KnownQuorum): void {
    const before = this.#quorum
    if (before?.bootstrap.id === quorum.bootstrap.id && before.list.epoch >= quorum.list.epoch) return
    this.#quorum = quorum
    for (const { nodeId, endpoints } of quorum.list.voters) {
      const earlier = before && voterIn(before.list, nodeId)
      if (JSON.stringify(earlier?.endpoints) !== JSON.stringify(endpoints)) this.#inUse.delete(nodeId)
    }
    this.#saving?.wake()
    for (const listener of this.#listeners) listener()
  }

  /** For a node that has taken no place in the quorum that it followed, and may yet find another. */
  forget(): void {
    this.#quorum = null
  }

  /** Takes the list if it is a newer one of the quorum that this node follows. */
  adopt(quorumId: string, list: VoterList): void {
    const bootstrap = this.#quorum?.bootstrap
    if (bootstrap?.id === quorumId) this.follow({ bootstrap, list })
  }

  /** Lets polls ask these voters too, while this node follows no quorum. */
  hearOf({ voters }: VoterList): void {
    for (const { nodeId, endpoints } of voters) {
      if (endpoints.length > 0) this.#told.set(nodeId, this.addressIn(endpoints))
    }
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Calls `save` now and after each change, and again if it throws. */
  keepSaved(save: (quorum: KnownQuorum) => void): void {
    const { host } = this.#options
    const step = () => {
      if (this.#quorum !== null) save(this.#quorum)
      return null
    }
    this.#saving?.stop()
    this.#saving = new Task(host, step, {
      job: 'saving the list of voters',
      retry: SAVE_RETRY,
      log: (error) => host.logger.warn('the list of voters cannot be saved', { error: String(error) }),
    })
    this.#saving.wake()
  }

  /** The node at the address where it has last responded, or where it is expected. */
  entryOf(nodeId: number): VoterEntry {
    const { host, port } = this.#inUse.get(nodeId) ?? this.#addressesOf(nodeId)[0] ?? UNKNOWN
    return { nodeId, host, port }
  }

  /** Once the voters change, the settings need not name them, so the list takes the addresses that it lacks. */
  withAddresses(list: VoterList): VoterList {
    const voters = list.voters.map((voter) => {
      const { host, port } = this.entryOf(voter.nodeId)
      if (voter.endpoints.length > 0 || port === UNKNOWN.port) return voter
      return { ...voter, endpoints: [{ name: this.listenerName, host, port }] }
    })
    return { ...list, voters }
  }

  /** Of several controller listeners, this node uses the one that has the name of its own. */
  addressIn(endpoints: readonly ListenerAddress[]): Address {
    const { host, port } = endpoints.find(({ name }) => name === this.listenerName) ?? endpoints[0]!
    return { host, port }
  }

  /** Resolves to the reason if the node responds at none of its addresses. */
  async describe(nodeId: number): Promise<Description | string> {
    let reason: string | undefined
    for (const address of this.#addressesOf(nodeId)) {
      const found = await this.describeAt({ ...address, nodeId })
      if (found instanceof NetworkError) {
        reason ??= found.message
        continue
      }
      // The response may have brought a newer list.
      if (this.#addressesOf(nodeId).some((one) => isSameAddress(one, address))) this.#inUse.set(nodeId, address)
      return found
    }
    this.#inUse.delete(nodeId)
    return reason ?? 'its address is not known'
  }

  /** Resolves to an error if the entry has a node id and another node responds, or if that is of another quorum. */
  async describeAt(entry: ControllerEntry): Promise<Description | NetworkError> {
    let found: Description
    try {
      found = await this.#clientAt(entry).describe(entry.nodeId, this.#quorum)
    } catch (error) {
      if (error instanceof NetworkError) return error
      throw error
    }
    const { quorum } = stateOf(found)
    if (quorum === null) return found
    const { id } = quorum.bootstrap
    if ((this.#quorum?.bootstrap.id ?? id) !== id) return new NetworkError('refused', OTHER_QUORUM)
    for (const { nodeId, host, port } of found.voters) if (port > 0) this.#told.set(nodeId, { host, port })
    this.adopt(id, quorum.list)
    return found
  }

  /** Asks the other voters, and the addresses of the settings that are none of theirs. Ends early once `isEnough`. */
  poll(isEnough: (poll: Poll) => boolean = () => false): Promise<Poll> {
    const { otherIds } = this
    const seeds = this.#seeds
    const statuses = new Map<number, Description | string>()
    const silent: Poll['silent'][number][] = []
    const namedIds = new Set<number>()
    const note = (nodeId: number, found: Description | string) => {
      if (typeof statuses.get(nodeId) !== 'object') statuses.set(nodeId, found)
    }
    const askSeed = async (entry: ControllerEntry) => {
      const found = await this.#describeSeed(entry)
      if (found instanceof NetworkError) {
        silent.push({ entry, error: found })
        if (entry.nodeId !== undefined && !otherIds.includes(entry.nodeId)) note(entry.nodeId, found.message)
        return
      }
      namedIds.add(found.nodeId)
      // A listed voter counts only at the address where the others reach it.
      const isAsked = this.#quorum !== null && otherIds.includes(found.nodeId)
      if (found.nodeId !== this.#options.self?.nodeId && !isAsked) note(found.nodeId, found)
    }
    const calls = [...otherIds.map(async (id) => note(id, await this.describe(id))), ...seeds.map(askSeed)]
    const soFar = (isComplete: boolean): Poll => ({
      statuses: new Map(statuses),
      silent: [...silent],
      namedIds: [...namedIds].sort((left, right) => left - right),
      isComplete,
    })
    return new Promise((resolve, reject) => {
      const check = () => (isEnough(soFar(false)) ? resolve(soFar(false)) : undefined)
      const finish = () => {
        const allRespond = this.#quorum !== null && otherIds.every((id) => typeof statuses.get(id) === 'object')
        if (allRespond) this.staleSettings = silent.map(({ entry }) => entry)
        resolve(soFar(true))
      }
      Promise.all(calls.map((call) => call.then(check))).then(finish, reject)
    })
  }

  clientOf(nodeId: number): VoterClient {
    return this.#clientAt(this.entryOf(nodeId))
  }

  /** To that voter's member. Rejects with NetworkError. */
  openTunnel(nodeId: number, isPeer: boolean): Promise<Connection> {
    return this.clientOf(nodeId).openTunnel(nodeId, this.#quorum!.bootstrap.id, isPeer)
  }

  /** Later calls connect again. Open tunnels stay. */
  disconnect(): void {
    for (const client of this.#clients.values()) client.close()
    this.#clients.clear()
  }

  close(): void {
    this.#saving?.stop()
    this.disconnect()
    this.#isClosed = true
  }

  /** The addresses of the settings that a poll does not ask as those of voters. */
  get #seeds(): ControllerEntry[] {
    const { settings, self } = this.#options
    const others = settings.filter(({ nodeId }) => nodeId === undefined || nodeId !== self?.nodeId)
    if (this.#quorum === null) return others
    const voters = idsIn(this.#quorum.list).map((id) => this.entryOf(id))
    return others.filter((entry) => !voters.some((voter) => isSameAddress(voter, entry)))
  }

  async #describeSeed(entry: ControllerEntry): Promise<Description | NetworkError> {
    const { self } = this.#options
    const found = await this.describeAt(entry)
    if (found instanceof NetworkError) return found
    if (found.nodeId === self?.nodeId && found.processId !== self.processId) {
      return new NetworkError('refused', `another process there has this node's id, ${self.nodeId}`)
    }
    this.#named.set(found.nodeId, { host: entry.host, port: entry.port })
    return found
  }

  /** The best comes first. */
  #addressesOf(nodeId: number): Address[] {
    const { endpoints = [] } = (this.#quorum && voterIn(this.#quorum.list, nodeId)) ?? {}
    const all = [
      endpoints.length > 0 ? this.addressIn(endpoints) : [],
      this.#options.settings.filter((entry) => entry.nodeId === nodeId).map(({ host, port }) => ({ host, port })),
      this.#named.get(nodeId) ?? [],
    ].flat()
    const distinct = all.filter((address, at) => all.findIndex((one) => isSameAddress(one, address)) === at)
    // The nodes of controller.quorum.voters may know each other by addresses that only they can use.
    return distinct.length > 0 ? distinct : [this.#told.get(nodeId) ?? []].flat()
  }

  #clientAt(address: Address): VoterClient {
    const key = formatAddress(address)
    const client = this.#clients.get(key) ?? new VoterClient(this.#node!, address)
    if (this.#isClosed) client.close()
    else this.#clients.set(key, client)
    return client
  }
}

const isSameAddress = (left: Address, right: Address) => left.host === right.host && left.port === right.port
