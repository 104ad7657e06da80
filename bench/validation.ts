// The CPU time to validate one produced batch, with its checksum: npm run bench -- validation [--against DIR]
//
// The batches are those of the load generator. With --against, the rounds of both checkouts alternate in one process.

import { join, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { viewOf } from '../protocol/records/batch.ts'
import { CODECS } from '../protocol/records/layout.ts'
import { readyBatch, recordsPerBatch } from './load/frames.ts'
import { median } from './statistics.ts'
import { markdown } from './table.ts'

const SIZES_KIB = [1, 16, 128]
const RECORD_SIZE = 100
const ROUNDS = 7
const KIB_PER_ROUND = 8 * 1024
/** The sizes of one batch's literals and matches would be learnt by the CPU's branch predictor. */
const DISTINCT_BATCHES = 16

type Validate = (batch: Uint8Array) => void

async function validatorOf(checkout: string): Promise<Validate> {
  const load = (path: string) => import(pathToFileURL(join(checkout, path)).href)
  const { acceptProduced } = await load('storage/log/append/append-validator.ts')
  const { defaultLogConfig } = await load('storage/log/log-config.ts')
  const now = Date.now()
  return (batch) => {
    if (acceptProduced(batch, viewOf(batch), defaultLogConfig, now) !== batch) throw new Error('a batch was refused')
  }
}

async function cpuMicrosPerBatch(validate: Validate, batches: readonly Uint8Array[], count: number): Promise<number> {
  const before = process.cpuUsage()
  for (let done = 0; done < count; done += batches.length) {
    for (const batch of batches) validate(batch)
    // The memory of a native package's results is released between turns.
    if (done % 64 === 0) await nextTurn()
  }
  const { user, system } = process.cpuUsage(before)
  return (user + system) / count
}

export async function validation(args: readonly string[]): Promise<void> {
  const { against } = parseArgs({ args: [...args], options: { against: { type: 'string' } } }).values
  const sides = [await validatorOf(join(import.meta.dirname, '..'))]
  if (against !== undefined) sides.push(await validatorOf(resolve(against)))
  const rows = []
  for (const codec of CODECS) {
    for (const sizeKib of SIZES_KIB) {
      const batches = Array.from({ length: DISTINCT_BATCHES }, (_, index) => {
        const recordSize = RECORD_SIZE - DISTINCT_BATCHES / 2 + index
        return readyBatch({ recordSize, count: recordsPerBatch(sizeKib * 1024, recordSize), codec })
      })
      const times = sides.map((): number[] => [])
      for (const validate of sides) await cpuMicrosPerBatch(validate, batches, (4 * KIB_PER_ROUND) / sizeKib) // warm-up
      for (let round = 0; round < ROUNDS; round++) {
        for (const [index, validate] of sides.entries()) {
          times[index]!.push(await cpuMicrosPerBatch(validate, batches, KIB_PER_ROUND / sizeKib))
        }
      }
      const medians = times.map(median)
      rows.push([`${codec}, ${sizeKib} KiB`, ...medians, ...medians.slice(1).map((other) => medians[0]! / other)])
    }
  }
  const columns = ['batch', 'µs', ...(against === undefined ? [] : ['µs of the other', 'ratio'])]
  process.stdout.write(markdown({ title: 'CPU time to validate a batch', columns, rows }))
}
