// The controller's plans for nodes with several cores. They do not need milena.auto.balance.enable, because a change of
// a node's cores asks for them.

import { Draft, type Slot } from '../../../client/planner/draft.ts'
import { Spread } from '../../../client/planner/spread.ts'
import type { Steps } from '../../../client/planner/steps.ts'
import { hasFurtherCores, mayHold, nodeOf, secondOnNode } from '../../../protocol/broker-ids.ts'
import { isLeaving } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { ClusterState } from '../partitions/partition-change.ts'
import { isMovable, isVacated, layoutOf, type PlannedMove } from './plans.ts'

/** A core that holds less than this share of its node's mean counts as new. Smaller differences move nothing. */
const NEW_CORE_SHARE = 0.5

/** A replica, with the leaders and the followers of a topic as two topics, so that both are levelled. */
interface Replica {
  readonly topic: string
  readonly slot: Slot
}

/** Separates replicas that share a node and empties leaving cores, or else fills new cores. */
export function* planCores(state: ClusterState, targets: readonly number[]): Steps<PlannedMove[]> {
  const { image } = state
  if (!hasFurtherCores(image.brokers)) return []
  const draft = new Draft(yield* layoutOf(state, targets))
  for (const slot of draft.slots) {
    yield
    if (isMovable(state, slot, 'cores')) replaceMisplaced(image, draft, slot)
  }
  if (draft.moves().length === 0) {
    for (const cores of Map.groupBy(targets, nodeOf).values()) if (cores.length > 1) yield* fill(state, draft, cores)
  }
  return draft.moves().map((move) => ({ reason: 'cores', ...move }))
}

/** Only a controller that does not know cores, such as Kafka's, puts two replicas on one node. */
function replaceMisplaced(image: MetadataImage, draft: Draft, slot: Slot): void {
  for (const [place, id] of slot.from.entries()) {
    const isSecond = secondOnNode(slot.to.slice(0, place + 1)) === id
    if (!isSecond && mayHold(id, slot.topic) && !isLeaving(image.brokers.get(id))) continue
    const target = draft.bestTarget(slot, id, (other) => isSecond || nodeOf(other) === nodeOf(id))
    if (target !== undefined) draft.replace(slot, id, target)
  }
}

function* fill(state: ClusterState, { slots }: Draft, cores: readonly number[]): Steps {
  const spread = new Spread<Replica>(cores)
  for (const slot of slots) {
    const id = slot.to.find((one) => cores.includes(one))
    if (id !== undefined) yield spread.add(id, { topic: `${slot.topic}/${id === slot.to[0]}`, slot })
  }
  const counts = cores.map((id) => spread.count(id))
  const mean = counts.reduce((sum, count) => sum + count, 0) / cores.length
  if (Math.min(...counts) >= NEW_CORE_SHARE * mean) return
  yield* spread.level(({ slot }, from, to) => {
    if (slot.to.includes(to) || !mayHold(to, slot.topic)) return false
    if (isVacated(state.image, slot.topic, to) || !isMovable(state, slot, 'balance')) return false
    slot.to[slot.to.indexOf(from)] = to
    return true
  })
}
