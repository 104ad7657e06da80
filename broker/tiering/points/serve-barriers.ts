// Serves the backup coordinator's calls on every broker. A broker takes part in one barrier at a time.

import { sleep, within } from '../../../host/scheduling/sleep.ts'
import { Tails } from '../packs/tails.ts'
import { ReportEncoder } from '../state/reports.ts'
import { pointBudget } from '../state/tables.ts'
import { BrokerBarrier, type BrokerParts } from './broker-barrier.ts'
import { AdvanceBarrier, NoteSaved, PrepareBarrier, ReadBarrier } from './calls.ts'
import { readOffsetsAhead } from './positions.ts'

/** The backup coordinator waits a second longer. Offsets that are not read by then are read in one turn. */
const PREPARE_WAIT_MS = 2000
const READ_WAIT_MS = 500
const PART_SIZE = 1024 * 1024
const NOT_YET = new Uint8Array(0)

/** Returns the function that ends the current barrier. */
export function serveBarriers(given: Omit<BrokerParts, 'tails' | 'reports'>): () => void {
  const parts = { ...given, tails: new Tails(), reports: new ReportEncoder() }
  const { calls, host } = parts.context
  let current: { readonly id: string; readonly barrier: BrokerBarrier } | null = null
  calls.serve(PrepareBarrier, async ({ id, plan }) => {
    if (current?.id === id) return { isValid: true }
    current?.barrier.end()
    current = { id, barrier: new BrokerBarrier(parts, id, JSON.parse(Buffer.from(plan).toString())) }
    await within(host.timers, PREPARE_WAIT_MS, pointBudget(host).run(readOffsetsAhead(parts.coordinators)), undefined)
    return { isValid: true }
  })
  calls.serve(AdvanceBarrier, ({ id, step }) => ({ isValid: current?.id === id && current.barrier.advance(step) }))
  calls.serve(ReadBarrier, async ({ id, position }) => {
    const late = sleep(host.timers, READ_WAIT_MS).then(() => NOT_YET)
    const report = current?.id === id ? await Promise.race([current.barrier.report, late]) : null
    const part = report?.subarray(position, position + PART_SIZE) ?? NOT_YET
    return { isValid: report !== null, size: report?.length ?? 0, part }
  })
  calls.serve(NoteSaved, ({ partitions }) => {
    for (const { topicId, index, endOffset } of partitions) {
      const partition = parts.replicas.partitionById(topicId, index)
      if (partition !== undefined) parts.tieredLeaders.get(partition)?.onSaved(endOffset)
    }
    return {}
  })
  return () => current?.barrier.end()
}
