// Raft as one etcd member runs it, without I/O. Source: etcd-io/raft, with pre-vote and the check of the quorum.
// These traits decide what a change of the members survives:
//
//   - A change takes effect at a member when that member applies it, so members can count different majorities.
//   - The commit index needs no fsync, so a member can forget that a change was committed.
//   - A member votes whatever its membership says, but only one that counts itself as voting is a candidate.
//
// There are no snapshots, and a heartbeat is an append without entries.

import type { Txn } from '../../etcd/model-store.ts'

export interface Entry {
  readonly term: number
  /** A new leader's first entry has none. */
  readonly command?: Command
}

/** The fields of the gateway's requests. Each path has only some of them. */
export type Request = Txn &
  Record<'ID' | 'targetID' | 'TTL' | 'key' | 'value' | 'action' | 'alarm', string> & {
    peerURLs: string[]
    isLearner?: boolean
  }

export interface Command {
  readonly path: string
  readonly request: Request
  /** By this the member that has proposed the command finds its caller. */
  readonly callId?: string
}

export interface Durable {
  term: number
  vote: string | null
  commit: number
  readonly log: Entry[]
}

/** `entries` replace those after the first `after`. */
export interface Update {
  readonly after: number
  readonly entries: readonly Entry[]
}

export type RaftMessage = { readonly term: number } & (
  | { type: 'vote'; isTrial: boolean; isHandOver: boolean; lastIndex: number; lastTerm: number }
  | { type: 'voted'; isTrial: boolean; isGranted: boolean }
  | { type: 'append'; after: number; afterTerm: number; entries: Entry[]; commit: number; match: number; round: number }
  | { type: 'appended'; isAccepted: boolean; index: number; round: number }
  | { type: 'take over' }
)

export interface RaftPorts {
  /** As this member has applied them. */
  members(): ReadonlyMap<string, { readonly isLearner: boolean }>
  send(toId: string, message: RaftMessage): void
  /** Calls `done` when the update, each one before it, and the term and the vote are durable. */
  save(update: Update, done: () => void): void
  apply(command: Command): void
  onElected(): void
  panic(reason: string): void
  below(limit: number): number
}

interface Progress {
  match: number
  /** The entries up to here have been sent. */
  sent: number
  /** The latest round of heartbeats that it has responded to. */
  round: number
  isActive: boolean
}

const ELECTION_TICKS = 5

export const changesMembers = (command?: Command): boolean => command?.path.startsWith('/v3/cluster/member/') === true

export class Raft {
  readonly id: string
  readonly state: Durable
  leaderId: string | null = null
  applied = 0
  readonly #ports: RaftPorts
  #campaign: { readonly isTrial: boolean; readonly grantedIds: Set<string> } | null = null
  readonly #progress = new Map<string, Progress>()
  /** Reads that wait until a majority has confirmed this leader. */
  #reads: { readonly round: number; readonly done: (index: number) => void }[] = []
  #round = 0
  #heirId: string | null = null
  #ticks = 0
  #timeoutTicks = 0
  /** For each update that is not durable yet, what waits for it. */
  readonly #unsaved: (() => void)[][] = []

  constructor(id: string, state: Durable, ports: RaftPorts) {
    this.id = id
    this.state = state
    this.#ports = ports
    this.#follow(null)
  }

  get isLeader(): boolean {
    return this.leaderId === this.id
  }

  /** Replays the log as far as it is known to be committed. */
  start(): void {
    this.#applyCommitted()
  }

  tick(): void {
    this.#ticks++
    if (!this.isLeader) {
      if (this.#ticks >= this.#timeoutTicks) this.#stand(true)
      return
    }
    if (this.#ticks >= ELECTION_TICKS) {
      this.#ticks = 0
      this.#heirId = null
      if (!this.#isMajority((id) => id === this.id || this.#progressOf(id).isActive)) return void this.#follow(null)
      for (const progress of this.#progress.values()) progress.isActive = false
    }
    this.#broadcast()
  }

  /** Only for the leader. It drops a proposal while it hands over, and a change of the members while one is pending. */
  propose(command?: Command): void {
    const { log, term } = this.state
    if (this.#heirId !== null) return
    if (changesMembers(command) && log.slice(this.applied).some((one) => changesMembers(one.command))) return
    log.push(command === undefined ? { term } : { term, command })
    const index = log.length
    this.#save(index - 1, () => {
      if (this.isLeader && this.state.term === term) this.#onMatch(this.id, index)
    })
    this.#broadcast()
  }

  /** Only for the leader. `done` gets the index that a linearizable read has to wait for, or is never called. */
  confirm(done: (index: number) => void): void {
    this.#reads.push({ round: ++this.#round, done })
    this.#broadcast()
    this.#serveReads()
  }

  /** Only for the leader. */
  handOverTo(heirId: string): void {
    this.#heirId = heirId
    this.#ticks = 0
    this.#onMatch(heirId, 0)
  }

  /** Only for the leader: the share of its log that a member is known to have. */
  shareOf(id: string): number {
    return this.#progressOf(id).match / this.state.log.length
  }

  receive(fromId: string, message: RaftMessage): void {
    const { state } = this
    const hasLease = this.leaderId !== null && this.#ticks < ELECTION_TICKS
    if (message.term > state.term) {
      if (message.type === 'vote' && hasLease && !message.isHandOver) return
      const isOfTrial = 'isTrial' in message && message.isTrial && (message.type === 'vote' || message.isGranted)
      if (!isOfTrial) {
        this.#enterTerm(message.term, null)
        this.#follow(null)
      }
    }
    if (message.term < state.term) {
      if (message.type === 'append') this.#reply(fromId, { type: 'appended', isAccepted: false, index: 0, round: 0 })
      if (message.type === 'vote') this.#reply(fromId, { type: 'voted', isTrial: message.isTrial, isGranted: false })
    } else if (message.type === 'vote') this.#onVote(fromId, message)
    else if (message.type === 'voted') this.#onVoted(fromId, message)
    else if (message.type === 'append') this.#onAppend(fromId, message)
    else if (message.type === 'appended') this.#onAppended(fromId, message)
    else this.#stand(false, true)
  }

  #follow(leaderId: string | null): void {
    this.leaderId = leaderId
    this.#campaign = null
    this.#heirId = null
    this.#reads = []
    this.#ticks = 0
    this.#timeoutTicks = ELECTION_TICKS + this.#ports.below(ELECTION_TICKS)
  }

  #enterTerm(term: number, vote: string | null): void {
    Object.assign(this.state, { term, vote })
    this.#save(this.state.log.length)
  }

  #stand(isTrial: boolean, isHandOver = false): void {
    if (!this.#votingIds.includes(this.id)) return
    this.#follow(null)
    const { log } = this.state
    const term = this.state.term + 1
    if (!isTrial) this.#enterTerm(term, this.id)
    const campaign = { isTrial, grantedIds: new Set<string>() }
    this.#campaign = campaign
    const request = { term, isTrial, isHandOver, lastIndex: log.length, lastTerm: this.#termAt(log.length) }
    this.#whenSaved(() => {
      if (this.#campaign !== campaign) return
      for (const id of this.#votingIds) if (id !== this.id) this.#ports.send(id, { type: 'vote', ...request })
      this.#onVoted(this.id, { type: 'voted', term, isTrial, isGranted: true })
    })
  }

  #onVote(fromId: string, { term, isTrial, lastIndex, lastTerm }: RaftMessage & { type: 'vote' }): void {
    const { state } = this
    const isFree = state.vote === fromId || (state.vote === null && this.leaderId === null) || term > state.term
    const isUpToDate = (lastTerm - this.#termAt(state.log.length) || lastIndex - state.log.length) >= 0
    const isGranted = isFree && isUpToDate
    if (isGranted && !isTrial) {
      this.#enterTerm(term, fromId)
      this.#ticks = 0
    }
    this.#reply(fromId, { type: 'voted', isTrial, isGranted, term: isGranted ? term : state.term })
  }

  #onVoted(fromId: string, { term, isTrial, isGranted }: RaftMessage & { type: 'voted' }): void {
    const campaign = this.#campaign
    if (campaign?.isTrial !== isTrial || !isGranted || term !== this.state.term + Number(isTrial)) return
    campaign.grantedIds.add(fromId)
    if (!this.#isMajority((id) => campaign.grantedIds.has(id))) return
    if (isTrial) return void this.#stand(false)
    this.#follow(this.id)
    this.#progress.clear()
    for (const id of this.#ports.members().keys()) this.#progressOf(id)
    this.#ports.onElected()
    this.propose()
  }

  #onAppend(fromId: string, message: RaftMessage & { type: 'append' }): void {
    const { after, afterTerm, entries, commit, match, round } = message
    const { state } = this
    const { log } = state
    if (this.leaderId !== fromId) this.#follow(fromId)
    this.#ticks = 0
    if (Math.min(match, commit) > log.length)
      return void this.#ports.panic('tocommit is out of range; was the log lost?')
    if (after > log.length || this.#termAt(after) !== afterTerm) {
      // A heartbeat brings the commit index also to a member that has missed later entries.
      state.commit = Math.max(state.commit, Math.min(match, commit))
      this.#applyCommitted()
      return void this.#reply(fromId, { type: 'appended', isAccepted: false, index: state.commit, round })
    }
    const newAt = entries.findIndex(({ term }, at) => log[after + at]?.term !== term)
    if (newAt >= 0 && after + newAt < state.commit)
      return void this.#ports.panic('an entry conflicts with a committed one')
    if (newAt >= 0) log.splice(after + newAt, Infinity, ...entries.slice(newAt))
    const index = after + entries.length
    state.commit = Math.max(state.commit, Math.min(commit, index))
    if (newAt >= 0) this.#save(after + newAt)
    this.#reply(fromId, { type: 'appended', isAccepted: true, index, round })
    this.#applyCommitted()
  }

  #onAppended(fromId: string, { isAccepted, index, round }: RaftMessage & { type: 'appended' }): void {
    if (!this.isLeader || !this.#ports.members().has(fromId)) return
    const progress = this.#progressOf(fromId)
    progress.isActive = true
    progress.round = Math.max(progress.round, round)
    if (isAccepted) this.#onMatch(fromId, index)
    else if (progress.sent > Math.max(progress.match, index)) {
      progress.sent = Math.max(progress.match, index)
      this.#sendAppend(fromId)
    }
    this.#serveReads()
  }

  #onMatch(id: string, index: number): void {
    const { state } = this
    const progress = this.#progressOf(id)
    progress.match = Math.max(progress.match, index)
    const isHeirReady = id === this.#heirId && progress.match === state.log.length
    if (isHeirReady) this.#ports.send(id, { type: 'take over', term: state.term })
    const matches = this.#votingIds.map((one) => this.#progressOf(one).match).sort((left, right) => right - left)
    const commit = matches[matches.length >> 1]!
    if (commit <= state.commit || this.#termAt(commit) !== state.term) return
    state.commit = commit
    // A member that this commit removes still hears of it.
    this.#broadcast()
    this.#applyCommitted()
    this.#serveReads()
  }

  #serveReads(): void {
    const { commit, term } = this.state
    if (this.#termAt(commit) !== term) return
    const isConfirmed = (round: number) =>
      this.#isMajority((id) => id === this.id || this.#progressOf(id).round >= round)
    while (this.#reads.length > 0 && isConfirmed(this.#reads[0]!.round)) this.#reads.shift()!.done(commit)
  }

  #applyCommitted(): void {
    while (this.applied < this.state.commit) {
      const { command } = this.state.log[this.applied++]!
      if (command !== undefined) this.#ports.apply(command)
    }
  }

  #broadcast(): void {
    for (const id of this.#ports.members().keys()) if (id !== this.id) this.#sendAppend(id)
  }

  #sendAppend(id: string): void {
    const { log, term, commit } = this.state
    const progress = this.#progressOf(id)
    const { sent: after, match } = progress
    progress.sent = log.length
    const rest = { afterTerm: this.#termAt(after), entries: log.slice(after), round: this.#round }
    this.#ports.send(id, { type: 'append', term, after, commit, match, ...rest })
  }

  /** A response promises what has been saved. */
  #reply(toId: string, fields: object): void {
    const message = { term: this.state.term, ...fields } as RaftMessage
    this.#whenSaved(() => this.#ports.send(toId, message))
  }

  #save(after: number, done = () => {}): void {
    this.#unsaved.push([done])
    this.#ports.save({ after, entries: this.state.log.slice(after) }, () => {
      for (const run of this.#unsaved.shift()!) run()
    })
  }

  #whenSaved(run: () => void): void {
    if (this.#unsaved.length === 0) run()
    else this.#unsaved.at(-1)!.push(run)
  }

  get #votingIds(): string[] {
    return [...this.#ports.members()].flatMap(([id, { isLearner }]) => (isLearner ? [] : id))
  }

  #isMajority(counts: (id: string) => boolean): boolean {
    const ids = this.#votingIds
    return 2 * ids.filter(counts).length > ids.length
  }

  #progressOf(id: string): Progress {
    return this.#progress.getOrInsertComputed(id, () => ({
      match: 0,
      sent: this.state.log.length,
      round: 0,
      isActive: false,
    }))
  }

  #termAt(index: number): number {
    return this.state.log[index - 1]?.term ?? 0
  }
}
