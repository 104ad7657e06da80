// Decides from rounds of probes whether this node's disk is far slower than those of its peers. It is pure.
//
//   a slow commit ──▶ watched ── most rounds of 10 s are far slower ──▶ lagging
//         end ◀── most   │  ▲                                              │
//         rounds are quick  └───── most rounds are not, for the hold ──────┘
//
// A disk begins to lag only in comparison with nodes that do about as much work, so a busier one does not. It goes on
// lagging at half the limits and whatever the work, so neither a disk near a limit nor one that catches up flaps.

/** Quicker fsyncs are never slow. A sound hard disk among SSDs stays below this. */
export const SLOW_FSYNC_MS = 50
const SLOWER_FACTOR = 5
/** A disk that is not slower than its peers' is listed as a problem from this latency on. */
const LISTED_FSYNC_MS = 100
const MIN_OBSERVATION_MS = 10_000
/** The half limits end, because a sound disk may always lie between them and the full ones. */
const HALF_LIMITS_MS = 300_000
const MIN_ROUNDS = 3
const KEPT_ROUNDS = 8
/** A node is busier than a peer if it does this many times the peer's work, and more than this rate besides. */
const BUSIER_FACTOR = 1.25
const BUSIER_BYTES_PER_MS = 1024

export interface NodeSample {
  /** Of the node's slowest directory. It is infinite for a node that has not responded. */
  readonly fsyncMs: number
  /** A counter of the node's disk work, in bytes. */
  readonly workSize: number
}

export interface Round {
  readonly atMs: number
  /** The latency of each of this broker's directories. */
  readonly fsyncMs: ReadonlyMap<string, number>
  /** This node's counter. */
  readonly workSize: number
  /** By node id. */
  readonly peers: ReadonlyMap<number, NodeSample>
}

export const slowestOf = (fsyncMs: ReadonlyMap<string, number>): number => Math.max(0, ...fsyncMs.values())

export class SlowDiskDetector {
  isLagging = false
  /** The oldest comes first. */
  readonly #rounds: Round[] = []
  readonly #startMs: number
  #laggedMs = 0
  /** When most rounds last met the full limits. */
  #fullySlowMs = 0

  constructor(startMs: number) {
    this.#startMs = startMs
  }

  get isOver(): boolean {
    return !this.isLagging && this.#shareOf(({ fsyncMs }) => slowestOf(fsyncMs) >= SLOW_FSYNC_MS) < 0.5
  }

  /** The disk is as slow as its peers' and has been so for a while, so that few probes are needed. */
  get isSteady(): boolean {
    const last = this.#rounds.at(-1)!
    return this.#hasLasted && !this.isLagging && slowestOf(last.fsyncMs) >= SLOW_FSYNC_MS && !this.#beginsLag(last)
  }

  /** The median latency of each directory that stays slow. */
  get slowDirectories(): Map<string, number> {
    if (!this.#hasLasted) return new Map()
    const medians = Array.from(this.#rounds.at(-1)!.fsyncMs.keys(), (path) => [path, this.#medianOf(path)] as const)
    return new Map(medians.filter(([, ms]) => ms >= (this.isLagging ? SLOW_FSYNC_MS / 2 : LISTED_FSYNC_MS)))
  }

  /** `holdMs` is how long the disk has to keep up before its lag ends. */
  add(round: Round, holdMs: number): void {
    if (this.#rounds.push(round) > KEPT_ROUNDS) this.#rounds.shift()
    const isSlower = (scale: number) => this.#shareOf((one) => isFarSlower(one, [...one.peers.values()], scale)) >= 0.5
    if (!this.isLagging || isSlower(1)) this.#fullySlowMs = round.atMs
    const lags = this.isLagging
      ? isSlower(round.atMs - this.#fullySlowMs < HALF_LIMITS_MS ? 0.5 : 1)
      : this.#hasLasted && this.#beginsLag(round) && this.#shareOf((one) => this.#beginsLag(one)) >= 0.75
    if (lags) this.#laggedMs = round.atMs
    this.isLagging = lags || (this.isLagging && round.atMs - this.#laggedMs < holdMs)
  }

  get #hasLasted(): boolean {
    return this.#rounds.length >= MIN_ROUNDS && this.#rounds.at(-1)!.atMs - this.#startMs >= MIN_OBSERVATION_MS
  }

  #beginsLag(round: Round): boolean {
    const comparable = [...round.peers].filter(([id]) => !this.#isBusierThan(id)).map(([, sample]) => sample)
    return isFarSlower(round, comparable, 1)
  }

  /** Compares the work over the kept rounds in which the peer has responded. */
  #isBusierThan(nodeId: number): boolean {
    const rounds = this.#rounds.filter(({ peers }) => Number.isFinite(peers.get(nodeId)?.fsyncMs))
    const [first, last] = [rounds[0], rounds.at(-1)]
    if (first === undefined || last === undefined) return false
    const peerSize = last.peers.get(nodeId)!.workSize - first.peers.get(nodeId)!.workSize
    return last.workSize - first.workSize > BUSIER_FACTOR * peerSize + BUSIER_BYTES_PER_MS * (last.atMs - first.atMs)
  }

  #shareOf(holds: (round: Round) => boolean): number {
    return this.#rounds.filter(holds).length / this.#rounds.length
  }

  #medianOf(path: string): number {
    const sorted = this.#rounds.flatMap(({ fsyncMs }) => fsyncMs.get(path) ?? []).sort((a, b) => a - b)
    return sorted[Math.floor(sorted.length / 2)]!
  }
}

/** Whether the round's disk is far slower than those of most of these peers, with both limits multiplied by `scale`. */
function isFarSlower({ fsyncMs }: Round, peers: readonly NodeSample[], scale: number): boolean {
  const ownMs = slowestOf(fsyncMs)
  const quicker = peers.filter((peer) => ownMs >= scale * Math.max(SLOW_FSYNC_MS, SLOWER_FACTOR * peer.fsyncMs))
  return 2 * quicker.length > peers.length
}
