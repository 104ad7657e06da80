// The scenarios that repair a log with the batches of another replica: in place, and by a new segment.

import { strict as assert } from 'node:assert'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { checkSegment } from '../../../storage/cleaner/checked-cleaning.ts'
import { SEGMENT_SUFFIXES } from '../../../storage/file-names.ts'
import { fillDamage } from '../../../storage/scrub/segment-rewrite.ts'
import type { Scenario } from '../../sim/every-call.ts'
import { batchOf, by, StoredLog } from './stored-log.ts'

/** The log of another replica. */
export class Replica {
  readonly #bytes: Uint8Array

  constructor({ node, log }: StoredLog) {
    this.#bytes = Buffer.concat(log.segments.map((segment) => node.disk.bytes(segment.path('.log'))))
  }

  /** Repairs what is known to be damaged, as broker/replication/repair/replica-repairs.ts does. */
  async repair({ simulation, log, pace }: StoredLog, way: 'patch' | 'rewrite'): Promise<void> {
    const batches = (fromOffset: number, toOffset: number) => this.#batches(fromOffset, toOffset)
    async function* source(fromOffset: number, toOffset: number) {
      yield batches(fromOffset, toOffset)
    }
    for (const found of log.damage) {
      const { offset, nextOffset } = found.damage
      if (way === 'patch') await simulation.complete(log.integrity.patch(found, batches(offset, nextOffset)))
      else await simulation.complete(log.integrity.exclusively(() => fillDamage(log, found, source, pace)))
    }
  }

  #batches(fromOffset: number, toOffset: number): Uint8Array {
    const batches: Uint8Array[] = []
    for (const cursor = cursorOver(this.#bytes); cursor.next();) {
      const { position, size, lastOffset } = cursor
      if (lastOffset >= fromOffset && lastOffset < toOffset)
        batches.push(this.#bytes.subarray(position, position + size))
    }
    return Buffer.concat(batches)
  }
}

export const patch = repair('patch', ({ node, log }) => {
  const segment = log.segments[1]!
  node.disk.flipBit(segment.path('.log'), segment.size - 1, 0)
})

export const rewrite = repair('rewrite', ({ node, log }) => {
  for (const suffix of SEGMENT_SUFFIXES) node.disk.unlink(log.segments[1]!.path(suffix))
})

/** The damage is in the second segment, and includes the marker of an aborted transaction. */
function repair(way: 'patch' | 'rewrite', harm: (stored: StoredLog) => void): Scenario {
  const prepare = async (seed: number) => {
    const stored = await new StoredLog(seed).open()
    const { simulation } = stored
    await stored.append(batchOf('aborted', { ...by(2n), transactional: true }))
    await stored.appendSegments(batchOf('a', by(1n)))
    await stored.abort(2n)
    await stored.appendSegments(batchOf('b'), batchOf('c'), batchOf('d'))
    const before = await stored.records()
    const replica = new Replica(stored)
    await simulation.complete(stored.directory.close(1))
    harm(stored)
    await stored.open()
    const scrub = async ({ log, pace } = stored) => {
      for (const segment of log.segments) await simulation.complete(checkSegment(log, segment, pace, () => {}))
    }
    await scrub()
    assert.equal(stored.log.damage.length, 1)
    const check = async () => {
      // A patch that a kill has left in the page cache may be lost again.
      stored.node.crash()
      await stored.open()
      await scrub()
      await replica.repair(stored, way)
      assert.deepEqual(await stored.records(), before)
      assert.ok(stored.log.isRetry(batchOf('a', by(1n))) && !stored.log.producers.hasOpenTransaction(2n, 0))
      await (await stored.open()).checkSound()
    }
    return stored.trial(() => replica.repair(stored, way), check)
  }
  return { name: way, prepare }
}
