// Serves the keeper's calls on every broker. A broker takes part in one cut at a time.

import { sleep, within } from '../../../host/scheduling/sleep.ts'
import { Tails } from '../packs/tails.ts'
import { ReportEncoder } from '../state/reports.ts'
import { pointBudget } from '../state/tables.ts'
import { BrokerCut, type BrokerParts } from './broker-cut.ts'
import { AdvanceCut, NoteSaved, PrepareCut, ReadCut } from './calls.ts'
import { readOffsetsAhead } from './positions.ts'

/** The keeper waits a second longer. Offsets that are not read by then are read in one turn. */
const PREPARE_WAIT_MS = 2000
const READ_WAIT_MS = 500
const PART_SIZE = 1024 * 1024
const NOT_YET = new Uint8Array(0)

/** Returns the function that ends the current cut. */
export function serveCuts(given: Omit<BrokerParts, 'tails' | 'reports'>): () => void {
  const parts = { ...given, tails: new Tails(), reports: new ReportEncoder() }
  const { calls, host } = parts.context
  let current: { readonly id: string; readonly cut: BrokerCut } | null = null
  calls.serve(PrepareCut, async ({ id, plan }) => {
    if (current?.id === id) return { isValid: true }
    current?.cut.end()
    current = { id, cut: new BrokerCut(parts, id, JSON.parse(Buffer.from(plan).toString())) }
    await within(host.timers, PREPARE_WAIT_MS, pointBudget(host).run(readOffsetsAhead(parts.coordinators)), undefined)
    return { isValid: true }
  })
  calls.serve(AdvanceCut, ({ id, step }) => ({ isValid: current?.id === id && current.cut.advance(step) }))
  calls.serve(ReadCut, async ({ id, position }) => {
    const late = sleep(host.timers, READ_WAIT_MS).then(() => NOT_YET)
    const report = current?.id === id ? await Promise.race([current.cut.report, late]) : null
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
  return () => current?.cut.end()
}
