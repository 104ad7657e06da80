// Each round takes a restore point, which must be complete, and has the cluster read all its records from the bucket.

import assert from 'node:assert/strict'
import { callBackups } from '../../../client/admin/backups.ts'
import type { VerifyStep } from '../../../protocol/backups.ts'
import { eventually } from '../../harness/until.ts'
import type { Workload } from '../workload.ts'

export const backups: Workload = {
  name: 'backups',
  periodMs: 30_000,
  async start({ admin }) {
    await eventually('the first restore point', () => callBackups(admin, 'take'))
    return async () => {
      // A point is partial if a topic is created or deleted just then.
      const { id } = await eventually('a complete restore point', async () => {
        const point = await callBackups(admin, 'take')
        return point.completeMs === point.timeMs && point
      })
      let cursor: VerifyStep['cursor'] = null
      do {
        const step: VerifyStep = await callBackups(admin, 'verify', { point: id, cursor })
        assert.deepEqual(step.faults, [])
        assert.ok(step.totalSize > 0)
        cursor = step.cursor
      } while (cursor !== null)
    }
  },
}
