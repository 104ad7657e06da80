// A leader's recovery has skipped a damaged batch. The leader rolls its log and restarts before the repair.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Scenario } from '../../sim/every-call.ts'
import { Replica } from './repairs.ts'
import { batchOf, by, StoredLog } from './stored-log.ts'

export const skippedBatch: Scenario = {
  name: 'skippedBatch',
  async prepare(seed) {
    const stored = await new StoredLog(seed).open()
    const { simulation, node } = stored
    await stored.append(batchOf('a'))
    await stored.appendSegments(batchOf('retried', by(1n)))
    await stored.append(batchOf('b'))
    await simulation.complete(stored.directory.persistRecoveryPoint(stored.log))
    const replica = new Replica(stored)
    node.disk.flipBit(stored.log.segments[1]!.path('.log'), 70, 0)
    await stored.open()
    const retry = () => stored.log.append(batchOf('retried', by(1n)), 1, 'client', true)
    const operate = async () => {
      await stored.appendSegments(batchOf('c'), batchOf('d'))
      await simulation.complete(stored.directory.close(1))
    }
    return stored.trial(operate, async () => {
      for (let count = 0; count < 3 && retry().errorCode === ErrorCode.NOT_ENOUGH_REPLICAS; count++) {
        await simulation.run(50)
        await replica.repair(stored, 'patch')
      }
      assert.partialDeepStrictEqual(retry(), { errorCode: ErrorCode.NONE, duplicate: true, baseOffset: 1 })
      await (await stored.open()).checkSound()
      assert.ok(stored.log.isRetry(batchOf('retried', by(1n))))
    })
  },
}
