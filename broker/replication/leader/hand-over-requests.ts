// Begins hand-overs (hand-over.ts) and waits until the successors have caught up. Milena's controller requests them.
// A broker also begins those that it can foresee, because Kafka's controllers do not.

import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { HAND_OVER_LIMIT_MS } from '../../controller/decision.ts'
import { PrepareHandOver } from '../../controller/partitions/hand-overs.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Partition } from '../partition.ts'
import type { IsrProposer } from '../role.ts'

/** The delay between checks grows with the time waited, so that a long wait for many partitions costs little. */
const MIN_CHECK_MS = 2
const MAX_CHECK_MS = 50

export interface HandOverOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly find: (topicId: string, index: number) => Partition | undefined
}

export function serveHandOvers(calls: PrivateCalls, { host, metadata, find }: HandOverOptions): void {
  calls.serve(PrepareHandOver, async ({ maxWaitMs, moves }) => ({
    behind: await unreadyAfter(
      host,
      () => Math.min(maxWaitMs, HAND_OVER_LIMIT_MS),
      [...moves.keys()],
      (at) => {
        const { topicId, index, leaderEpoch, successorId } = moves[at]!
        const knownEpoch = metadata.image.topics.byId(topicId)?.partitions[index]?.leaderEpoch ?? -1
        // A broker that has yet to learn of its election would acknowledge records after it has responded.
        if (knownEpoch !== leaderEpoch) return knownEpoch > leaderEpoch
        return find(topicId, index)?.leader?.prepareHandOver([successorId]) ?? true
      },
    ),
  }))
}

/** Prepares the partitions that this broker leads for whichever in-sync follower the controller will choose. */
export async function handOverToAny(
  host: Host,
  partitions: readonly Partition[],
  limitMs = () => HAND_OVER_LIMIT_MS,
): Promise<void> {
  const isReady = ({ leader }: Partition) => leader?.prepareHandOver(leader.isr.replicas) ?? true
  const behind = await unreadyAfter(host, limitMs, [...partitions], isReady)
  if (behind.length === 0) return
  const fields = { partitions: behind.length, first: `${behind[0]!.topic}-${behind[0]!.index}` }
  host.logger.warn('in-sync followers have not caught up for a hand-over; acks=1 records may be lost', fields)
}

/** Returns null unless the proposal can complete a reassignment that removes its leader. */
export function handOverBefore(options: HandOverOptions, { topicId, index, proposal }: IsrProposer) {
  const state = options.metadata.image.topics.byId(topicId)?.partitions[index]
  const partition = options.find(topicId, index)
  if (partition === undefined || !state?.removingReplicas.includes(state.leader)) return null
  const isProposed = (id: number) => proposal?.members.some(({ brokerId }) => brokerId === id)
  return state.addingReplicas.every(isProposed) ? handOverToAny(options.host, [partition]) : null
}

async function unreadyAfter<T>({ clock, timers }: Host, limitMs: () => number, all: T[], isReady: (one: T) => boolean) {
  const sinceMs = clock.monotonic()
  for (let rest = all; ;) {
    rest = rest.filter((one) => !isReady(one))
    const waitedMs = clock.monotonic() - sinceMs
    if (rest.length === 0 || waitedMs >= limitMs()) return rest
    await sleep(timers, Math.min(MAX_CHECK_MS, MIN_CHECK_MS + waitedMs / 4))
  }
}
