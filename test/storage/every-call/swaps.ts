// The scenarios that swap segments: a compaction, and the rewrite of a segment that reaches below the log's start.

import { strict as assert } from 'node:assert'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { trimSegment } from '../../../storage/cleaner/trim-segment.ts'
import type { Scenario } from '../../sim/every-call.ts'
import { CLEANER, filesWith } from '../logs.ts'
import { batchOf, by, StoredLog } from './stored-log.ts'

export const compaction: Scenario = {
  name: 'compaction',
  async prepare(seed) {
    const stored = await new StoredLog(seed, { cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 }).open()
    await stored.append(batchOf('a=1 b=1', by(1n)))
    await stored.appendSegments(batchOf('b=aborted', { ...by(2n), transactional: true }))
    await stored.abort(2n)
    await stored.append(batchOf('a=2 c=1'))
    await stored.appendSegments(batchOf('c=2 d=1'), batchOf('e=1'))
    const before = await stored.records()
    const after = before.filter((text) => !/:[ac]=1/.test(text))
    const compact = async () => {
      const cleaner = new LogCleaner(stored.log.integrity.environment, [stored.directory], () => CLEANER)
      await stored.simulation.complete(cleaner.clean())
      await stored.simulation.run(50)
    }
    return stored.trial(compact, async () => {
      const records = await stored.records()
      assert.deepEqual(records, records.length === before.length ? before : after)
      assert.ok(stored.log.isRetry(batchOf('a=1 b=1', by(1n))))
      await stored.checkSound()
      await compact()
      assert.deepEqual((await stored.records()).slice(0, -1), after)
    })
  },
}

export const trim: Scenario = {
  name: 'trim',
  async prepare(seed) {
    const stored = await new StoredLog(seed, {}, { journalSize: 16_384, journalAfterSyncs: 0 }).open()
    const { simulation, node } = stored
    // The log will start inside an aborted transaction's batch. Producer 2 has an open transaction below the start.
    await stored.append(batchOf('secret', by(1n)))
    await stored.append(batchOf('secret', { ...by(2n), transactional: true }))
    await stored.append(batchOf('secret a b', { ...by(3n), transactional: true }))
    await stored.abort(3n)
    await stored.append(batchOf('c'))
    await stored.appendSegments(batchOf('d'), batchOf('e'))
    stored.log.deleteRecordsBefore(3)
    await simulation.complete(stored.directory.persistLogStartOffsets())
    const erase = async () => {
      const { log, pace } = stored
      const [first, second] = log.segments
      if (second!.baseOffset === 3) stored.directory.applyRetention()
      else await simulation.complete(log.integrity.exclusively(() => trimSegment(log, first!, 3, pace)))
      await simulation.run(100)
    }
    return stored.trial(erase, async () => {
      const { log } = stored
      assert.deepEqual([log.logStartOffset, await stored.records()], [3, ['6:c', '7:d', '8:e']])
      assert.ok(log.isRetry(batchOf('secret', by(1n))) && log.producers.hasOpenTransaction(2n, 0))
      await stored.checkSound()
      await erase()
      assert.deepEqual(filesWith(node, 'secret'), [])
    })
  },
}
