// A partition on nodes 2, 3 and 4, of which node 2 leads at first. No timer ends a wait. Node 1 is the controller.

import { isServed, put } from './compacted.ts'
import { Replicated } from './replicated.ts'

export const REPLICAS = [2, 3, 4]
export const KEYS = ['first', 'second', 'third']
export const SEGMENT = '/data/t-0/00000000000000000000.log'
/** No checkpoint is written during a test, and no journal has a second copy. */
const PROPERTIES = {
  'replica.high.watermark.checkpoint.interval.ms': '3600000',
  'log.flush.offset.checkpoint.interval.ms': '3600000',
  'milena.journal.size': '0',
}

export async function threeReplicas(configs = {}, properties = {}) {
  const cluster = await Replicated.with(
    [2, 3],
    { 'min.insync.replicas': '2', ...configs },
    { ...PROPERTIES, ...properties },
  )
  await cluster.startAll([4])
  await cluster.reassign(REPLICAS)
  await cluster.until(({ isr }) => isr.length === 3)
  for (const key of KEYS) await put(cluster, key, 'value')
  return cluster
}

/** The controller loses power too, so it sees none of the failures. */
export async function powerFailure(cluster: Replicated) {
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
  await cluster.startAll([1])
}

/** Starts the nodes one by one, and resolves to the one that serves the partition within 20 s, or to null. */
export async function servingAfterStart(cluster: Replicated, ids: readonly number[]) {
  for (const id of ids) await cluster.startAll([id])
  for (let waitedMs = 0; waitedMs < 20_000; waitedMs += 500) {
    const { leaderId, isr } = await cluster.state()
    const isInSync = ids.includes(leaderId) && ids.every((id) => isr.includes(id))
    if (isInSync && (await isServed(cluster, leaderId))) return leaderId
    await cluster.simulation.run(500)
  }
  return null
}
