// Serves the requests that change the list of voters: an operator's, which come through the controller, and the
// announcements of other controllers. A request only writes the list; reconciler.ts then changes etcd's members.

import type { Host } from '../../../../../host/host.ts'
import { formatAddress, NetworkError } from '../../../../../host/network.ts'
import { sleep } from '../../../../../host/scheduling/sleep.ts'
import { type ApiError, apiError } from '../../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { NO_ERROR } from '../../../decision.ts'
import type { VoterChanges } from '../../../log/quorum.ts'
import { type ReplicaKey, voterNotReady } from '../../../log/voter-errors.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { type Announcement, OTHER_QUORUM } from '../calls.ts'
import type { KnownVoters } from '../known-voters.ts'
import { refusalOfAddress } from './addresses.ts'
import { type Edited, isRefusal, withAdded, withRemoved } from './edits.ts'
import { decideByHealth } from './health.ts'
import { type VoterList, voterIn } from './list.ts'
import type { ListStore } from './list-store.ts'

/** An observer announces itself once a second. */
const OBSERVER_EXPIRY_MS = 30_000
/** At this limit the observer that was heard longest ago is forgotten. */
const MAX_OBSERVERS = 1000
/** A broker that forwards a request waits for 25 s, and would drop a later response with its explanation. */
const MAX_WAIT_MS = 22_000
/** How long an addition waits for the observer's next announcement. */
const OBSERVER_WAIT_MS = 5000
const CHECK_MS = 20

export interface RequestsOptions {
  readonly host: Host
  readonly nodeId: number
  readonly known: KnownVoters
  readonly store: ListStore
  readonly isServing: () => boolean
  /** Why this voter cannot take its next step of a change. */
  readonly obstacle: () => string | null
}

export class VoterRequests implements VoterChanges {
  readonly #options: RequestsOptions
  /** By node id, in the order in which they were last heard. */
  readonly #observers = new Map<number, Announcement & { readonly atMs: number }>()

  constructor(options: RequestsOptions) {
    this.#options = options
  }

  observers(): ReplicaKey[] {
    const list = this.#list
    const unlisted = [...this.#observers.keys()].flatMap((id) => (voterIn(list, id) ? [] : (this.#observer(id) ?? [])))
    return [...unlisted, ...list.voters.filter(({ state }) => state === 'joining')].flatMap(
      ({ nodeId, directoryId }) => (directoryId === null ? [] : { nodeId, directoryId }),
    )
  }

  /** Serves AnnounceVoter. Resolves to the refusal, if any. */
  async onAnnounced(announced: Announcement): Promise<string | null> {
    const { host, nodeId: ownId, known } = this.#options
    const { nodeId, quorumId, directoryId, endpoints, wantsToJoin } = announced
    if (known.quorum?.bootstrap.id !== quorumId) return OTHER_QUORUM
    if (nodeId === ownId || endpoints.length === 0) return `voter ${ownId} cannot use this announcement`
    const listed = voterIn(known.quorum.list, nodeId)
    try {
      if (listed !== undefined) return await refusalOfAddress(this.#options, listed, announced)
      this.#observers.delete(nodeId)
      this.#observers.set(nodeId, { ...announced, atMs: host.clock.monotonic() })
      if (this.#observers.size > MAX_OBSERVERS) this.#observers.delete(this.#observers.keys().next().value!)
      if (!wantsToJoin || directoryId === null) return null
      const added = await this.#begin({ nodeId, directoryId }, (list) => !list.removedIds.includes(nodeId))
      return isRefusal(added) ? added.errorMessage : null
    } catch (error) {
      if (error instanceof EtcdError) return error.message
      throw error
    }
  }

  add(key: ReplicaKey, timeoutMs: number, waitsForVote: boolean): Promise<ApiError> {
    const { nodeId } = key
    const deadlineMs = this.#deadlineIn(timeoutMs)
    return asApiError(async () => {
      // An announcement from before the request may be that of the node's former process or disk.
      const earlier = this.#observer(nodeId)
      const isKnown = (list: VoterList) =>
        voterIn(list, nodeId) !== undefined || (this.#observer(nodeId) ?? earlier) !== earlier
      await this.#until(isKnown, Math.min(deadlineMs, this.#deadlineIn(OBSERVER_WAIT_MS)))
      const added = await this.#begin(key, () => true)
      if (isRefusal(added)) return added
      const stateIn = (list: VoterList) => voterIn(list, nodeId)?.state
      if (waitsForVote) await this.#until((list) => stateIn(list) !== 'joining', deadlineMs)
      if (!waitsForVote || stateIn(this.#list) === 'voting') return NO_ERROR
      if (stateIn(this.#list) !== 'joining') return voterNotReady(key, 'it has been removed meanwhile')
      return voterNotReady(key, 'it goes on joining by itself, and its log says what it waits for; remove it to cancel')
    })
  }

  remove(key: ReplicaKey): Promise<ApiError> {
    const { host, nodeId: ownId, known, isServing, obstacle } = this.#options
    const deadlineMs = this.#deadlineIn(MAX_WAIT_MS)
    return asApiError(async () => {
      const own = { nodeId: ownId, isServing: isServing(), hasStartedMember: isServing() }
      const edited = await this.#changeVoters((list) =>
        decideByHealth(known, own, (health) => withRemoved(list, key, health)),
      )
      if (isRefusal(edited)) return edited
      const isLeaving = (list: VoterList) => voterIn(list, key.nodeId)?.state === 'leaving'
      if (!isLeaving(edited)) return NO_ERROR
      host.logger.info('a voter is being removed', { voterId: key.nodeId })
      if (await this.#until((list) => !isLeaving(list), deadlineMs)) return NO_ERROR
      const reason = obstacle() ?? 'the other voters have to serve first'
      return apiError(ErrorCode.REQUEST_TIMED_OUT, `Voter ${key.nodeId} goes on leaving by itself, but ${reason}.`)
    })
  }

  get #list(): VoterList {
    return this.#options.known.quorum!.list
  }

  #changeVoters(edit: (list: VoterList) => Promise<Edited>): Promise<Edited> {
    const { known, store } = this.#options
    return store.change(async (list) => {
      const edited = await edit(list)
      return edited === list || isRefusal(edited) ? edited : known.withAddresses(edited)
    })
  }

  #observer(nodeId: number): Announcement | undefined {
    const found = this.#observers.get(nodeId)
    return found && this.#options.host.clock.monotonic() - found.atMs < OBSERVER_EXPIRY_MS ? found : undefined
  }

  /**
   * Lists the node as joining. AddRaftVoter needs only Alter, and the voters log in at a voter's address. So that
   * address is always the one which the node has announced with ClusterAction, and never that of the request.
   */
  #begin(key: ReplicaKey, isWanted: (list: VoterList) => boolean): Promise<Edited> {
    const { host } = this.#options
    return this.#changeVoters(async (list) => {
      if (!isWanted(list)) return list
      const observer = this.#observer(key.nodeId)
      const edited = withAdded(list, key, observer?.endpoints ?? [])
      if (edited === list || isRefusal(edited)) return edited
      const reason = await this.#whyNotReady(key, observer)
      if (reason !== null) return voterNotReady(key, reason)
      host.logger.info('a voter is being added', { voterId: key.nodeId })
      return edited
    })
  }

  async #whyNotReady({ nodeId, directoryId }: ReplicaKey, observer: Announcement | undefined): Promise<string | null> {
    const { known } = this.#options
    if (observer === undefined) {
      return 'no such node has connected to the voters; start it with the role controller and their addresses'
    }
    if (observer.directoryId !== directoryId) return `its directory id is ${observer.directoryId ?? 'not written yet'}`
    if (observer.hindrance !== null) return observer.hindrance
    const address = known.addressIn(observer.endpoints)
    const found = await known.describeAt({ ...address, nodeId })
    if (!(found instanceof NetworkError) && found.processId === observer.processId) return null
    const reason = found instanceof NetworkError ? found.message : 'another process responds there'
    return `it is not reached at ${formatAddress(address)}, which it advertises: ${reason}`
  }

  #deadlineIn(timeoutMs: number): number {
    return this.#options.host.clock.monotonic() + Math.min(timeoutMs, MAX_WAIT_MS)
  }

  /** Resolves to false at the deadline. */
  async #until(holds: (list: VoterList) => boolean, deadlineMs: number): Promise<boolean> {
    const { clock, timers } = this.#options.host
    while (!holds(this.#list) && clock.monotonic() < deadlineMs) await sleep(timers, CHECK_MS)
    return holds(this.#list)
  }
}

async function asApiError(work: () => Promise<ApiError>): Promise<ApiError> {
  try {
    return await work()
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error
    return apiError(ErrorCode.REQUEST_TIMED_OUT, `The change may or may not have begun: ${error.message}`)
  }
}
