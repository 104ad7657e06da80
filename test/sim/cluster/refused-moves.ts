// The controller may refuse a reassignment only if it would drop all replicas that have every committed record. A
// client cannot verify that, because the ISR changes while it asks. So the refusal is checked in the controller.

import { Controller } from '../../../broker/controller/controller.ts'

const REFUSAL = /^None of the replicas|would require an unclean leader election/
/** Replaces the message of a refusal that the controller's metadata justifies. */
export const JUSTIFIED_REFUSAL = 'no remaining replica would have all committed records'

/** A `target` of null cancels the reassignment. */
function dropsAllCompleteReplicas(partition, target): boolean {
  const { replicas, addingReplicas, isr, eligibleLeaderReplicas, lastKnownElr } = partition
  const complete = isr.length > 0 ? isr : [...eligibleLeaderReplicas, ...lastKnownElr]
  const remaining = target ?? replicas.filter((id) => !addingReplicas.includes(id))
  return !remaining.some((id) => complete.includes(id))
}

async function verified(controller: Controller, request, respond) {
  const images = [controller.image]
  const response = await respond().finally(controller.onCommit(() => images.push(controller.image)))
  for (const [topicAt, { name, partitions }] of (response.responses ?? []).entries()) {
    for (const [at, result] of partitions.entries()) {
      if (!REFUSAL.test(result.errorMessage ?? '')) continue
      const { partitionIndex, replicas } = request.topics[topicAt].partitions[at]
      const states = images.flatMap((image) => image.topics.byName(name)?.partitions[partitionIndex] ?? [])
      if (states.some((state) => dropsAllCompleteReplicas(state, replicas))) result.errorMessage = JUSTIFIED_REFUSAL
    }
  }
  return response
}

const { send } = Controller.prototype
Controller.prototype.send = function (name, request, ...rest) {
  const respond = () => send.call(this, name, request, ...rest)
  return name === 'AlterPartitionReassignments' ? verified(this, request, respond) : respond()
}
