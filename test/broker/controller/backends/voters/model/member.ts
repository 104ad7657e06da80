// A running etcd member: it joins Raft (raft.ts) to its log (wal.ts), its state (machine.ts) and its peers (peers.ts).
// Source: etcd's server/etcdserver.

import { DiskError } from '../../../../../../host/disk.ts'
import type { Connection } from '../../../../../../host/network.ts'
import type { SimulatedHost } from '../../../../../../host/simulated/node.ts'
import { Refusal } from '../../etcd/model-store.ts'
import { PUBLISH, StateMachine } from './machine.ts'
import { Peers } from './peers.ts'
import { type Command, changesMembers, Raft, type RaftMessage, type Update } from './raft.ts'
import type { HardState, Wal, WalRecord } from './wal.ts'

const REMOVED = 'the member has been permanently removed from the cluster'
/** A member that has applied its own removal runs for this long, also at each later start. */
const REMOVED_STOP_MS = 1000
const LEASE_CHECK_TICKS = 5
/** A learner is promoted only if it has this share of the leader's log. */
const READY_SHARE = 0.9

export interface MemberOptions {
  readonly host: SimulatedHost
  readonly wal: Wal
  readonly heartbeatMs: number
  readonly connect: (url: string) => Promise<Connection>
  /** Ends the process with these last words. */
  readonly exit: (fatal: string) => void
}

/** What only the leader does, also for another member. */
type Errand = { kind: 'propose'; command: Command } | { kind: 'confirm' } | { kind: 'renew'; leaseId: string }

type Outcome = { result: unknown } | { refusal: [code: number, status: number, message: string] }

type Message =
  | RaftMessage
  | { type: 'hello' | 'you are removed' }
  | { type: 'errand'; callId: string; errand: Errand }
  | { type: 'outcome'; callId: string; outcome: Outcome }

interface Call {
  readonly resolve: (result: unknown) => void
  readonly reject: (refusal: Refusal) => void
}

interface Save {
  readonly update: Update | null
  readonly done: () => void
}

export class Member {
  readonly id: string
  readonly raft: Raft
  readonly machine: StateMachine
  readonly peers: Peers<Message>
  /** Resolves when the member serves clients. */
  readonly ready: Promise<void>
  isRunning = true
  readonly #options: MemberOptions
  readonly #calls = new Map<string, Call>()
  /** Each is called when the state may have changed, until it returns true. */
  readonly #waits = new Set<() => boolean>()
  /** The updates that wait for the running fsync, and then share one write. null: none runs. */
  #queued: Save[] | null = null
  /** A commit index that has come without entries waits in etcd's buffer, and precedes the next write. */
  #buffered: HardState | null = null
  #tickCount = 0

  constructor(options: MemberOptions) {
    const { host, wal, connect, exit } = options
    const nowMs = () => host.clock.monotonic()
    this.#options = options
    this.id = wal.identity.id
    this.machine = new StateMachine(nowMs)
    this.peers = new Peers({
      id: this.id,
      nowMs,
      connect: (id) => {
        const url = this.machine.members.get(id)?.url ?? wal.identity.peers[id]
        return url === undefined || !this.isRunning ? null : connect(url)
      },
      onMessage: (fromId, message) => this.#onMessage(fromId, message),
    })
    this.raft = new Raft(this.id, wal.found, {
      members: () => this.machine.members,
      send: (toId, message) => this.peers.send(toId, message),
      save: (update, done) => this.#save(update, done),
      apply: (command) => this.#apply(command),
      onElected: () => this.machine.store.renewLeases(),
      panic: (reason) => exit(`panic: ${reason}`),
      below: (limit) => host.random.below(limit),
    })
    this.raft.start()
    for (const id of new Set([...this.machine.members.keys(), ...Object.keys(wal.identity.peers)])) {
      if (id !== this.id && !this.machine.removedIds.has(id)) this.peers.send(id, { type: 'hello' })
    }
    host.timers.after(host.random.below(options.heartbeatMs), () => this.#tick())
    this.ready = this.#publish()
  }

  get isLearner(): boolean {
    return this.machine.members.get(this.id)?.isLearner === true
  }

  /** These four reject with Refusal. This one resolves to the response when this member has applied the command. */
  propose(path: string, request: object): Promise<object> {
    return this.#call((callId) => this.#askLeader(callId, { kind: 'propose', command: { path, request, callId } }))
  }

  /** Resolves when the state has all that was committed before the call. */
  async catchUp(): Promise<void> {
    const index = await this.#call<number>((callId) => this.#askLeader(callId, { kind: 'confirm' }))
    await this.#until(() => this.raft.applied >= index)
  }

  renew(leaseId: string): Promise<object> {
    return this.#call((callId) => this.#askLeader(callId, { kind: 'renew', leaseId }))
  }

  async handOverTo(id: string): Promise<void> {
    if (!this.raft.isLeader) throw new Refusal(9, 400, 'not leader')
    if (this.machine.members.get(id)?.isLearner !== false) throw new Refusal(9, 400, 'bad leader transferee')
    this.raft.handOverTo(id)
    await this.#until(() => this.raft.leaderId === id)
  }

  /** What a clean shutdown does before the process ends. */
  async prepareStop(): Promise<void> {
    const others = [...this.machine.members].flatMap(([id, { isLearner }]) => (isLearner || id === this.id ? [] : id))
    if (this.raft.isLeader && others.length > 0) {
      const [heirId] = others.sort((left, right) => this.raft.shareOf(right) - this.raft.shareOf(left))
      await this.handOverTo(heirId!).catch(unlessRefusal)
    }
    if (this.isRunning) await new Promise<void>((resolve) => this.#save(null, resolve))
  }

  /** Only for the leader. */
  revokeLeases(untilMs?: number): void {
    for (const ID of this.machine.store.expiredLeases(untilMs)) {
      this.raft.propose({ path: '/v3/lease/revoke', request: { ID } })
    }
  }

  get #hardState(): HardState {
    const { term, vote, commit } = this.raft.state
    return { term, vote, commit }
  }

  async #publish(): Promise<void> {
    for (;;) {
      await this.#until(() => this.raft.leaderId !== null, Infinity)
      if (await this.propose(PUBLISH, {}).catch(unlessRefusal)) return
    }
  }

  #tick(): void {
    if (!this.isRunning) return
    const { host, heartbeatMs } = this.#options
    this.raft.tick()
    if (this.raft.isLeader && ++this.#tickCount % LEASE_CHECK_TICKS === 0) this.revokeLeases()
    this.#wake()
    host.timers.after(heartbeatMs, () => this.#tick())
  }

  #onMessage(fromId: string, message: Message): void {
    if (!this.isRunning) return
    if (message.type === 'you are removed') return void this.#options.exit(REMOVED)
    if (this.machine.removedIds.has(fromId)) return void this.peers.send(fromId, { type: 'you are removed' })
    if (message.type === 'errand') {
      const respond = (outcome: Outcome) =>
        this.peers.send(fromId, { type: 'outcome', callId: message.callId, outcome })
      this.#runErrand(message.errand, respond)
    } else if (message.type === 'outcome') this.#settle(message.callId, message.outcome)
    else if (message.type !== 'hello') this.raft.receive(fromId, message)
    this.#wake()
  }

  #askLeader(callId: string, errand: Errand): void {
    const { leaderId } = this.raft
    if (leaderId === this.id) this.#runErrand(errand, (outcome) => this.#settle(callId, outcome))
    else if (leaderId !== null) this.peers.send(leaderId, { type: 'errand', callId, errand })
  }

  #runErrand(errand: Errand, respond: (outcome: Outcome) => void): void {
    const { raft, machine } = this
    if (!raft.isLeader) return
    if (errand.kind === 'confirm') return void raft.confirm((result) => respond({ result }))
    if (errand.kind === 'renew') return void respond({ result: machine.store.keepAlive(errand.leaseId) })
    const { path, request } = errand.command
    const outcome = outcomeOf(() => {
      if (path.endsWith('/promote') && machine.learnerOf(request.ID) && raft.shareOf(request.ID) < READY_SHARE) {
        throw new Refusal(9, 400, 'can only promote a learner member which is in sync with leader')
      }
      raft.propose(errand.command)
    })
    if ('refusal' in outcome) respond(outcome)
  }

  #apply(command: Command): void {
    const { host, exit } = this.#options
    const outcome = outcomeOf(() => this.machine.apply(command))
    if (command.callId !== undefined) this.#settle(command.callId, outcome)
    if (this.#queued === null) this.#buffered = this.#hardState
    if (!changesMembers(command)) return
    // The buffer happens to be full.
    if (this.#queued === null && host.random.below(2) === 0) this.#write([])
    if (!this.machine.removedIds.has(this.id)) return
    // Its database records the removal at once.
    this.#save(null, () => {})
    host.timers.after(REMOVED_STOP_MS, () => exit(REMOVED))
  }

  #save(update: Update | null, done: () => void): void {
    if (this.#queued === null) this.#sync([{ update, done }])
    else this.#queued.push({ update, done })
  }

  #write(records: readonly WalRecord[]): boolean {
    try {
      if (this.isRunning) this.#options.wal.append([this.#buffered ?? [], records].flat())
      this.#buffered = null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#options.exit(`fatal: failed to save Raft hard state and entries: ${error.text}`)
    }
    return this.isRunning
  }

  #sync(saves: readonly Save[]): void {
    if (!this.#write([...saves.flatMap(({ update }) => update ?? []), this.#hardState])) return
    this.#queued = []
    this.#options.wal.sync((error) => {
      if (error !== null) this.#options.exit(`fatal: failed to save Raft hard state and entries: ${error.message}`)
      for (const { done } of saves) if (this.isRunning) done()
      const next = this.#queued!
      this.#queued = null
      if (next.length > 0 && this.isRunning) this.#sync(next)
      this.#wake()
    })
  }

  /** etcd's time limit for a request. */
  get #timeoutMs(): number {
    return 5000 + 10 * this.#options.heartbeatMs
  }

  #call<Result>(begin: (callId: string) => void): Promise<Result> {
    const { random, timers } = this.#options.host
    const callId = `${this.id}.${random.below(2 ** 30)}`
    const limit = timers.after(this.#timeoutMs, () => this.#calls.get(callId)?.reject(timedOut()))
    const call = Promise.withResolvers()
    this.#calls.set(callId, call)
    begin(callId)
    return call.promise.finally(() => {
      limit.cancel()
      this.#calls.delete(callId)
    })
  }

  #settle(callId: string, outcome: Outcome): void {
    const call = this.#calls.get(callId)
    if ('refusal' in outcome) call?.reject(new Refusal(...outcome.refusal))
    else call?.resolve(outcome.result)
  }

  #until(holds: () => boolean, limitMs = this.#timeoutMs): Promise<void> {
    const { clock } = this.#options.host
    const endMs = clock.monotonic() + limitMs
    return new Promise((resolve, reject) => {
      const isOver = () => {
        if (holds()) resolve()
        else if (clock.monotonic() >= endMs) reject(timedOut())
        else return false
        return true
      }
      if (!isOver()) this.#waits.add(isOver)
    })
  }

  #wake(): void {
    for (const isOver of this.#waits) if (isOver()) this.#waits.delete(isOver)
  }
}

const timedOut = () => new Refusal(14, 503, 'request timed out')

function unlessRefusal(error: unknown): null {
  if (error instanceof Refusal) return null
  throw error
}

/** In a form that a message can carry. */
function outcomeOf(run: () => unknown): Outcome {
  try {
    return { result: run() }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    return { refusal: [error.code, error.status, error.message.replace('etcdserver: ', '')] }
  }
}
