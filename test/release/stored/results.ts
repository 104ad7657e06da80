// The results of jobs, since release 0.9.

import assert from 'node:assert/strict'
import { logIn } from '../../clients/dms/session.ts'
import { CURRENT } from '../builds.ts'
import { queueAt } from './declared.ts'
import { type Case, SERVICE, withBroker, withService } from './turns.ts'

const REPORTS = [{ result: { pages: 3, title: 'é' } }, { result: null }, { result_error: 'too large' }, {}]

/** Expects the ids of the jobs. */
export const results: Case<string[]> = {
  since: 9,
  write({ checkout }) {
    const use = async () => {
      const session = await logIn(SERVICE)
      await session.createGroup((await session.createQueue({ name: 'jobs' })).path, { name: 'workers' })
      const { api, groupPath, send, receive } = await queueAt(SERVICE, 'jobs')
      const ids: string[] = []
      for (const report of REPORTS) {
        await send('job')
        const [{ handler, message_id: id }] = await receive()
        await api.ok('POST', `${groupPath}/ack`, { message: [{ handler, status: 'success', ...report }] })
        ids.push(id)
      }
      return ids
    }
    return withBroker(checkout, 'data', 'SIGKILL', use, withService())
  },
  check(ids) {
    const use = async () => {
      const { api, groupPath } = await queueAt(SERVICE, 'jobs')
      for (const [at, id] of ids.entries()) {
        const { detail: _, ...status } = await api.ok('GET', `${groupPath}/jobs/${id}/wait`)
        assert.deepEqual(status, { state: 'done', ...REPORTS[at] })
      }
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, withService())
  },
}
