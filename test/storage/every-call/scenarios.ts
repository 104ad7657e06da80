// The storage scenarios of test/sim/every-call.ts, each with the fact that it shows.

import type { Scenario } from '../../sim/every-call.ts'
import { journal, roll, wholeBlocks } from './appends.ts'
import { patch, rewrite } from './repairs.ts'
import { skippedBatch } from './skipped-batches.ts'
import { compaction, trim } from './swaps.ts'
import { restart, truncation } from './truncations.ts'

export const SCENARIOS: readonly (readonly [fact: string, Scenario])[] = [
  ['a compaction leaves either the old segments or the new one', compaction],
  ['a trim changes no record or producer, and the next one finishes the erasure', trim],
  ['a truncation stands, and what it removes is set aside', truncation],
  ['so does the restart of a log at a later offset', restart],
  ['a roll keeps the acknowledged records, their producer and their epochs', roll],
  ['the journal keeps the acknowledged records of all its logs', journal],
  ['whole blocks and their batch ends keep them through rolls and a truncation', wholeBlocks],
  ['a repair in place can be finished', patch],
  ['a repair by a new segment can be finished', rewrite],
  ['the retry of a batch that recovery has skipped is not stored again', skippedBatch],
]
