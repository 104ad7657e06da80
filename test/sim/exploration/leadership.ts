// The product's `Isr` as an immutable, memoized state machine. An `Isr` cannot be copied, so a state is the list of
// events that has led to it, and a new transition replays them. States that behave alike are one object.
//
// Events lie so far apart in time that no back-off is ever running. The exploration decides when a follower lags.

import { Isr, UNKNOWN_BROKER_EPOCH } from '../../../broker/replication/leader/isr.ts'
import { MIN_ISR, NODE_IDS } from './layout.ts'
import type { Decided, IsrRequest, Metadata } from './metadata.ts'

const EVENT_INTERVAL_MS = 60_000
const FIRST_BROKER_EPOCH = 1000n

/** An `Isr`, and the epochs that its events need. The partition's are those of the leader's metadata. */
interface Replay {
  isr: Isr
  leaderId: number
  metadata: Metadata
  leaderEpoch: number
  partitionEpoch: number
  /** At the controller, by broker id. */
  brokerEpochs: bigint[]
  nowMs: number
}

type NewEpochs = Pick<Decided, 'newLeaderEpochs' | 'newPartitionEpochs'>
type Event = (replay: Replay) => void

/** A follower's durable offset. An age is the number of times that its broker has registered since. */
export interface Acknowledgement {
  readonly followerId: number
  readonly offset: number
  readonly age: number
}

type SentFetch = Acknowledgement & { readonly receivedOffset: number }

function replay(events: readonly Event[]): Replay {
  const brokerEpochs = [0, ...NODE_IDS].map(() => FIRST_BROKER_EPOCH)
  const state = { leaderEpoch: 0, partitionEpoch: 0, brokerEpochs, nowMs: 0 } as Replay
  for (const event of events) {
    state.nowMs += EVENT_INTERVAL_MS
    event(state)
  }
  return state
}

function assignmentOf({ metadata, leaderEpoch, partitionEpoch }: Replay) {
  return { ...metadata.partition, leaderEpoch, partitionEpoch }
}

/** All that can influence later events. The private fields show in the reaction to a few further ones. */
function behaviourOf(events: readonly Event[]): string {
  const state = replay(events)
  const { isr, brokerEpochs } = state
  const ageOf = ({ brokerId, brokerEpoch }) =>
    `${brokerId}@${brokerEpoch === UNKNOWN_BROKER_EPOCH ? '?' : brokerEpochs[brokerId]! - brokerEpoch}`
  const proposed = ({ proposal } = isr) =>
    proposal && [proposal.partitionEpoch - state.partitionEpoch, proposal.members.map(ageOf).sort()]
  const followers = isr.followers.map((one) => [ageOf(one), one.endOffset])
  const seen = [state.leaderId, state.metadata.roles, isr.members.toSorted(), isr.epochStartOffset, followers]
  const pending = proposed()
  state.nowMs += EVENT_INTERVAL_MS
  if (isr.proposal === null) isr.shrink([], state.nowMs)
  else isr.onRefused(isr.proposal, state.nowMs)
  return JSON.stringify([seen, pending, proposed()])
}

const known = new Map<string, Leadership>()
const beginnings = new Map<string, Leadership>()

export class Leadership {
  readonly id = known.size
  /** It is only read. */
  readonly isr: Isr
  readonly #state: Replay
  readonly #events: readonly Event[]
  readonly #next = new Map<string, Leadership>()

  constructor(events: readonly Event[]) {
    this.#events = events
    this.#state = replay(events)
    this.isr = this.#state.isr
  }

  static #of(events: readonly Event[]): Leadership {
    const key = behaviourOf(events)
    if (!known.has(key)) known.set(key, new Leadership(events))
    return known.get(key)!
  }

  static begin(leaderId: number, metadata: Metadata, endOffset: number): Leadership {
    const key = `${leaderId} ${metadata.id} ${endOffset}`
    const begin: Event = (state) => {
      Object.assign(state, { leaderId, metadata })
      state.isr = new Isr(leaderId, assignmentOf(state), endOffset, state.nowMs)
    }
    if (!beginnings.has(key)) beginnings.set(key, Leadership.#of([begin]))
    return beginnings.get(key)!
  }

  highWatermark(durableEndOffset: number): number {
    return this.isr.replicatedOffset(durableEndOffset, MIN_ISR)
  }

  /** The pending proposal as the controller sees it. `missed` is what the leader has yet to learn. */
  request(missed: NewEpochs | null): IsrRequest {
    const { leaderId: senderId, partitionEpoch, brokerEpochs } = this.#state
    const proposal = this.isr.proposal!
    const setOf = (matches: (epoch: bigint, id: number) => boolean) =>
      proposal.members.reduce((set, { brokerId: id, brokerEpoch }) => {
        return matches(id === senderId ? brokerEpochs[id]! : brokerEpoch, id) ? set | (1 << id) : set
      }, 0)
    return {
      senderId,
      members: setOf(() => true),
      withOldEpoch: setOf((epoch, id) => epoch !== brokerEpochs[id]),
      withoutEpoch: setOf((epoch) => epoch === UNKNOWN_BROKER_EPOCH),
      hasOldLeaderEpoch: missed !== null && missed.newLeaderEpochs > 0,
      hasOldPartitionEpoch: proposal.partitionEpoch < partitionEpoch + (missed?.newPartitionEpochs ?? 0),
    }
  }

  /** The leader learns of a change of its partition. */
  update(metadata: Metadata, { newLeaderEpochs, newPartitionEpochs }: NewEpochs, endOffset: number): Leadership {
    return this.#after(`update ${metadata.id} ${newLeaderEpochs} ${newPartitionEpochs} ${endOffset}`, (state) => {
      state.metadata = metadata
      state.leaderEpoch += newLeaderEpochs
      state.partitionEpoch += newPartitionEpochs
      state.isr.update(assignmentOf(state), endOffset, state.nowMs)
    })
  }

  /** `knownAge` is that of the follower's epoch in the leader's metadata, or null if it is fenced there. */
  acknowledge(sent: SentFetch, knownAge: number | null, endOffset: number, highWatermark: number): Leadership {
    const { followerId: brokerId, offset: fetchOffset, receivedOffset, age } = sent
    const key = `fetch ${brokerId} ${fetchOffset} ${receivedOffset} ${age} ${knownAge} ${endOffset} ${highWatermark}`
    return this.#after(key, ({ isr, brokerEpochs, nowMs }) => {
      const epochAt = (age: number | null) => (age === null ? null : brokerEpochs[brokerId]! - BigInt(age))
      const fetch = { brokerId, brokerEpoch: epochAt(age)!, fetchOffset, receivedOffset, logStartOffset: 0 }
      if (!isr.accepts(brokerId, fetch.brokerEpoch)) return
      isr.onFetch(fetch, endOffset, highWatermark, nowMs, () => epochAt(knownAge))
      // The short wait for a follower that is about to join only holds the high watermark back, so it ends at once.
      isr.checkLag(endOffset, nowMs + EVENT_INTERVAL_MS / 2, Number.POSITIVE_INFINITY)
    })
  }

  report({ followerId: brokerId, offset, age }: Acknowledgement): Leadership {
    return this.#after(`report ${brokerId} ${offset} ${age}`, ({ isr, brokerEpochs }) => {
      isr.onReport({ brokerId, brokerEpoch: brokerEpochs[brokerId]! - BigInt(age), offset })
    })
  }

  /** The broker has a new epoch at the controller, whether or not the leader knows. */
  registered(brokerId: number): Leadership {
    return this.#after(`registered ${brokerId}`, ({ brokerEpochs }) => void brokerEpochs[brokerId]!++)
  }

  drop(laggingIds: readonly number[]): Leadership {
    const isKept = (id: number) => !laggingIds.includes(id)
    return this.#after(`drop ${laggingIds}`, ({ isr, nowMs }) => void isr.shrink(isr.members.filter(isKept), nowMs))
  }

  reportAlone(): Leadership {
    return this.#after('alone', ({ isr, nowMs }) => void isr.reportAlone(MIN_ISR, nowMs))
  }

  accepted(): Leadership {
    return this.#after('accepted', ({ isr }) => {
      const proposal = isr.proposal!
      const members = proposal.members.map(({ brokerId }) => brokerId)
      isr.onAccepted(proposal, members, proposal.partitionEpoch + 1)
    })
  }

  refused(): Leadership {
    return this.#after('refused', ({ isr, nowMs }) => isr.onRefused(isr.proposal!, nowMs))
  }

  timedOut(): Leadership {
    return this.#after('timeout', ({ isr }) => isr.onNoResponse(isr.proposal!))
  }

  #after(key: string, event: Event): Leadership {
    let next = this.#next.get(key)
    if (next === undefined) {
      next = Leadership.#of([...this.#events, event])
      this.#next.set(key, next)
    }
    return next
  }
}
