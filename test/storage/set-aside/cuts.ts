// A log of several segments in a log directory, and what has been set aside from it.

import { simulate } from '../../../host/simulated/simulation.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, openDirectory, TOPIC_ID } from '../logs.ts'

/** Ten batches fit a segment. */
export const BATCH_SIZE = 1070
export const CONFIG = { ...defaultLogConfig, segmentBytes: 10 * BATCH_SIZE }

export const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)

/** The log has 35 fsynced records, whose values are their offsets. */
export async function filledLog(seed: number, topic = 'topic') {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const directory = openDirectory(node, { setAsideRetentionMs: () => 60_000 })
  const log = directory.openLog(topic, TOPIC_ID, 0, CONFIG)
  const add = (values: number[]): void => {
    for (const value of values) append(log, String(value).padEnd(1000))
  }
  add(range(0, 35))
  log.requestSync()
  await simulation.run(500)
  /** The values of each cut. */
  const kept = async ({ setAside }: LogDirectory = directory): Promise<number[][]> => {
    const cuts: number[][] = []
    for (const { id } of setAside.list()) {
      const values: number[] = []
      for (let position = 0; position >= 0;) {
        const { batches, nextPosition } = await simulation.complete(setAside.read(id, position, 4 * BATCH_SIZE))
        values.push(...readRecords(batches).map(({ value }) => Number(Buffer.from(value!).toString())))
        position = nextPosition
      }
      cuts.push(values)
    }
    return cuts
  }
  const keep = (offset: number) => simulation.complete(directory.setAside.keep(log, offset, 'diverged'))
  const folders = () => node.disk.names('/data').filter((name) => /-(stray|delete)$/.test(name))
  return { simulation, node, directory, log, add, keep, kept, folders }
}
