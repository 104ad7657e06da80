// Decides whether a member that does not serve hangs, so that a restart can help.
//
//   it is being defragmented                                  wait
//   it has not opened its log                                 wait for as long as a slow disk may need
//   it does not respond at all, or has lost a socket          restart soon
//   it responds, and the others have no majority either       wait
//   it applies entries                                        wait
//   otherwise                                                 restart, but late if it has yet to catch up

const LIMITS = {
  silent: { ms: 10_000, reason: 'it did not respond at its sockets' },
  stuck: { ms: 60_000, reason: 'it served no reads while the other voters did' },
  loading: { ms: 600_000, reason: 'it did not finish loading its data' },
} as const
/** A longer gap between two observations is a stall of the node itself, or of the whole machine. */
const MAX_GAP_MS = 5000

export interface Symptoms {
  readonly isOpen: boolean
  readonly isDefragmenting: boolean
  readonly isResponsive: boolean
  /** The other voters that serve reads are a majority by themselves. */
  readonly othersServe: boolean
  /** null if the member does not tell it. */
  readonly appliedIndex: string | null
}

/** One for each run of the member. */
export class HangWatch {
  hasServed = false
  readonly #patience: number
  #suspicion: { readonly kind: keyof typeof LIMITS; forMs: number; atMs: number } | null = null
  #appliedIndex: string | null = null

  /** `patience` multiplies the limits, so that restarts cannot keep a slow member from ever loading. */
  constructor(patience: number) {
    this.#patience = patience
  }

  onServed(): void {
    this.hasServed = true
    this.#suspicion = null
  }

  /** Returns why the member has to be restarted, or null. */
  observe(symptoms: Symptoms, nowMs: number): string | null {
    const kind = this.#kindOf(symptoms)
    this.#appliedIndex = symptoms.appliedIndex ?? this.#appliedIndex
    if (kind !== this.#suspicion?.kind) this.#suspicion = kind && { kind, forMs: 0, atMs: nowMs }
    const suspicion = this.#suspicion
    if (suspicion === null) return null
    suspicion.forMs += Math.min(nowMs - suspicion.atMs, MAX_GAP_MS)
    suspicion.atMs = nowMs
    const { ms, reason } = LIMITS[suspicion.kind]
    return suspicion.forMs >= ms * this.#patience ? reason : null
  }

  #kindOf({ isOpen, isDefragmenting, isResponsive, othersServe, appliedIndex }: Symptoms): keyof typeof LIMITS | null {
    if (isDefragmenting) return null
    if (!isOpen) return 'loading'
    if (!isResponsive) return 'silent'
    const hasAdvanced = appliedIndex !== null && appliedIndex !== this.#appliedIndex
    if (!othersServe || hasAdvanced) return null
    return this.hasServed ? 'stuck' : 'loading'
  }
}
