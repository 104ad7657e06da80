// What brings the events about. A script yields whenever the simulation has to run, so a strike can end it at any step.

import { isReassigning } from '../../../broker/controller/balance/assignments.ts'
import { sendOnce } from '../../harness/send-once.ts'
import type { Choices } from '../cluster/campaign.ts'
import { cutAll, shuffled, type Target } from '../cluster/faults.ts'
import type { EventKind, Events } from './events.ts'

export interface Scene extends Target {
  readonly topic: string
  readonly events: Events
  /** The strike ends the faults that are still in force. */
  readonly faults: Set<() => void>
  /** Lets the workload pile up records for the topic, and returns the function that releases them. */
  readonly holdBack?: (() => () => void) | undefined
}

/** A number of events with the clients at full speed, or a wait that ends early once `until` holds. */
export type Step = { readonly burst: number } | { readonly ms: number; readonly until?: () => boolean }
export type Script = (scene: Scene) => Generator<Step>

export interface Plan {
  readonly kind: EventKind
  readonly script: Script
  /** The strike follows one of the first so many events of its kind. */
  readonly maxCount: number
  readonly minNodeCount: number
}

/** Long enough for a node to be fenced, and for a leader to drop a follower. */
const SETTLE_MS = 3000
const WRITES = { burst: 150 }

/** Cuts a node off from all other machines. Clients still reach it. */
function isolate({ cluster, faults }: Scene, id: number): () => void {
  const own = cluster.machine(id)
  const others = cluster.machines.filter((name) => name !== own)
  const heal = cutAll(
    cluster,
    others.flatMap((other) => [[own, other] as const, [other, own] as const]),
  )
  faults.add(heal)
  return () => void (faults.delete(heal) && heal())
}

function* writes({ random, holdBack, faults }: Scene): Generator<Step> {
  const release = holdBack?.()
  if (release !== undefined) faults.add(release)
  for (let round = 0; round < 12; round++) {
    if (round === 4 && release !== undefined && faults.delete(release)) release()
    yield WRITES
    yield { ms: random.between(50, 300) }
  }
}

/** A leader appends records that nobody copies, is replaced, and returns. */
function* deposedLeader(scene: Scene): Generator<Step> {
  const { events, cluster, random } = scene
  const { leader } = events.state
  if (!cluster.replaceableNodeIds.includes(leader)) return
  const heal = isolate(scene, leader)
  for (let count = random.between(1, 3); count > 0; count--) yield* [WRITES, { ms: 150 }]
  yield { ms: SETTLE_MS, until: () => events.state.leader !== leader }
  if (random.chance(0.7)) yield WRITES
  heal()
  yield* [WRITES, { ms: SETTLE_MS }]
}

/** Asks a node that is not cut off. null cancels the reassignment. The controller may refuse. */
function reassign({ cluster, topic }: Scene, nodeId: number, replicas: number[] | null): void {
  cluster.note(`reassign ${topic}-0 to ${replicas}`)
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
  cluster.watch(sendOnce(cluster, nodeId, 'AlterPartitionReassignments', 0, { timeoutMs: 2000, topics }))
}

/** Replaces one or two replicas while up to two old ones are out of sync and some new ones are slow to join. */
const reassignment = (turn: 'none' | 'cancel' | 'change' | 'any'): Script =>
  function* (scene) {
    const { cluster, random, events } = scene
    const { leader } = events.state
    const move = (replicas: number[] | null) => reassign(scene, leader, replicas)
    const mayLag = (id: number) => cluster.replaceableNodeIds.includes(id) && id !== leader
    const chosen = turn === 'any' ? random.pick(['none', 'cancel', 'change']) : turn
    const { replicas } = events.state
    const spare = shuffled(cluster.nodeIds, random).filter((id) => !replicas.includes(id))
    const added = spare.slice(0, random.between(1, 2))
    const lagging = shuffled(replicas.filter(mayLag), random).slice(0, random.pick([0, 1, 2, 2]))
    const old = random.chance(0.5) ? shuffled(replicas, random) : [...new Set([leader, ...shuffled(replicas, random)])]
    const target = [...added, ...old.slice(added.length)]
    // Only a reassignment that cannot complete yet can be cancelled or changed.
    const needsDelay = chosen !== 'none' && target.filter((id) => !lagging.includes(id)).length > 1
    const slow = added.filter(mayLag).filter((_, place) => (place === 0 && needsDelay) || random.chance(0.15))
    const heals = [...lagging, ...slow].map((id) => isolate(scene, id))
    yield WRITES
    yield { ms: SETTLE_MS, until: () => !lagging.some((id) => events.state.isr.includes(id)) }
    move(shuffled(target, random))
    yield { ms: SETTLE_MS, until: () => added.every((id) => slow.includes(id) || events.state.isr.includes(id)) }
    for (let count = random.pick([0, 3, 3]); count > 0; count--) yield* [WRITES, { ms: 100 }]
    if (chosen === 'cancel') move(null)
    if (chosen === 'change') move(shuffled(cluster.nodeIds, random).slice(0, old.length))
    for (const heal of shuffled(heals, random)) {
      yield* [WRITES, { ms: random.pick([10, 1000]) }]
      heal()
    }
    yield WRITES
    yield { ms: SETTLE_MS, until: () => !isReassigning(events.state) }
  }

const plan = (kind: EventKind, script: Script, maxCount: number, minNodeCount: number): Plan => {
  return { kind, script, maxCount, minNodeCount }
}

export const PLANS: Choices<Plan> = {
  roll: [4, plan('roll', writes, 6, 1)],
  swap: [2, plan('swap', writes, 6, 1)],
  truncation: [2, plan('truncation', deposedLeader, 1, 3)],
  moveStart: [2, plan('moveStart', reassignment('none'), 1, 5)],
  isrChange: [3, plan('isrChange', reassignment('any'), 5, 5)],
  moveChange: [2, plan('moveChange', reassignment('change'), 1, 5)],
  moveCancellation: [3, plan('moveCancellation', reassignment('cancel'), 1, 5)],
  moveCompletion: [2, plan('moveCompletion', reassignment('none'), 1, 5)],
}
