// A log that defers its writes, for the tests of writes in the thread pool.

import { simulate } from '../../../host/simulated/simulation.ts'
import { append, losePower, open, valuesOf } from './journal/journaled-logs.ts'

export const segmentPath = '/data/topic-0/00000000000000000000.log'
export const LARGE = 300_000
export const listener = { mayDefer: () => true, onWritten() {}, onDurable() {}, onFailed() {} }

/** A busy log with an open journal. A write in the thread pool takes 5 ms. */
export async function setUp(options = {}, { seed = 1, blockSize = 4096 } = {}) {
  const simulation = simulate(seed)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [5, 5], blockSize } })
  const opened = open(node, { journalSize: 8 << 20, ...options })
  const log = opened.log(0)
  await simulation.complete(opened.directory.whenRecovered())
  log.listener = { ...listener }
  const values: string[] = []
  const add = async (size: number, waitMs = 20) => {
    values.push(`${values.length}`)
    append(log, values.at(-1), size)
    await simulation.run(waitMs)
  }
  for (const waitMs of [1000, 1000, 20]) await add(0, waitMs)
  const fileSize = () => node.disk.file(segmentPath).size
  const recovered = () => {
    losePower(node)
    return valuesOf(open(node).log(0))
  }
  return {
    ...opened,
    openLog: opened.log,
    simulation,
    node,
    log,
    values,
    add,
    fileSize,
    recovered,
  }
}

/** As `setUp`, while the thread pool writes a large append. */
export async function inFlight(options = {}, seed = 1) {
  const world = await setUp(options, { seed })
  await world.add(LARGE, 1)
  if (!world.log.segments[0].isWriting) throw new Error('no write is in flight')
  return world
}
