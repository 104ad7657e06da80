// Loaded into a node before the node itself. At SIGUSR2 it collects all garbage, and writes the process's memory use
// as JSON to the file that MILENA_SOAK_PROBE names.

import { renameSync, writeFileSync } from 'node:fs'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'

/** In bytes. */
export interface Memory {
  /** The heap without `code`. */
  readonly heap: number
  /** Bytecode, machine code, and the data that V8 needs to leave optimised code. */
  readonly code: number
  readonly external: number
  /** The resident memory outside the heap. It includes the empty pages that V8 keeps for the heap. */
  readonly native: number
  readonly resident: number
}

function memory(): Memory {
  const { heapUsed, external, rss } = process.memoryUsage()
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => /code|trusted/.test(space_name))
  const code = spaces.reduce((size, space) => size + space.space_used_size, 0)
  const native = rss - getHeapStatistics().total_physical_size
  return { heap: heapUsed - code, code, external, native, resident: rss }
}

const collect: unknown = Reflect.get(globalThis, 'gc')
const path = process.env['MILENA_SOAK_PROBE']
if (typeof collect !== 'function' || path === undefined) throw new Error('needs --expose-gc and MILENA_SOAK_PROBE')

process.on('SIGUSR2', () => {
  // The memory of the buffers that one collection has found dead is counted until the next.
  collect()
  collect()
  writeFileSync(`${path}.new`, JSON.stringify(memory()))
  renameSync(`${path}.new`, path)
})
