// A snapshot barrier takes a few round trips, in which clients rarely get anything done. So the steps of some barriers
// reach each broker late, as over a connection that stalls, and the clients become active meanwhile.

import { PrivateCalls } from '../../../broker/network/peers/private-calls.ts'
import { AdvanceBarrier } from '../../../broker/tiering/points/calls.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { BurstPace } from '../cluster/pace.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

/** null outside the combined campaign. Runs do not overlap. */
let stall: ((brokerId: number, barrierId: string, step: string) => Promise<void>) | null = null

// The wait runs on the receiver's timers, so that it ends with that process. Only the sender knows who that is.
const { toBroker, serve } = PrivateCalls.prototype
PrivateCalls.prototype.toBroker = function (brokerId, call, body, timeoutMs) {
  const sent = call === AdvanceBarrier && stall !== null ? { ...body, step: `${body.step}@${brokerId}` } : body
  return toBroker.call(this, brokerId, call, sent, timeoutMs)
}
PrivateCalls.prototype.serve = function (call, handle) {
  if (call !== AdvanceBarrier) return serve.call(this, call, handle)
  serve.call(this, call, async ({ id, step: sent }) => {
    const [step, brokerId] = sent.split('@')
    if (brokerId !== undefined) await stall?.(Number(brokerId), id, step)
    return await handle({ id, step })
  })
}

/** Returns the function that ends the fault. */
export function slowBarriers(cluster: FaultyCluster, pace: BurstPace): () => void {
  const random = cluster.simulation.random.fork()
  const maxDelays = new Map<string, number>()
  stall = async (brokerId, barrierId, step) => {
    const { timers } = cluster.node(brokerId).host
    if (!maxDelays.has(barrierId)) {
      maxDelays.set(barrierId, random.pick([0, 0, 100, 500]))
      pace.wake()
    }
    // The requests of the woken clients have just arrived then, so a commit is decided but has no markers yet.
    if (step === 'positions') await sleep(timers, cluster.simulation.network.latencyMs[1])
    const maxMs = maxDelays.get(barrierId)!
    if (maxMs === 0 || random.chance(0.5)) return
    if (random.chance(0.5)) pace.wake()
    await sleep(timers, maxMs * random.fraction())
  }
  return () => {
    stall = null
  }
}
