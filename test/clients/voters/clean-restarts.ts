// What the list of problems says while an operator restarts the voters, one of which is the controller.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { listProblems } from '../../../client/admin/problems.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { eventually } from '../../harness/until.ts'
import { host, type Site, WAIT } from './site.ts'

const POLL_MS = 100

/** Resolves to the critical problems that another node has listed during the restart. */
async function restart(site: Site, id: number): Promise<string[]> {
  const otherId = (id % 3) + 1
  const client = new WireClient(host, { bootstrap: [{ host: '127.0.0.1', port: site.clientPort(otherId) }] })
  const critical = new Set<string>()
  const names = async () => (await listProblems(client, [otherId])).kinds.map(({ name }) => name)
  const isClear = async () => (await names()).length === 0
  let isRestarting = true
  const watch = async () => {
    for (; isRestarting; await sleep(POLL_MS)) {
      for (const { name, severity, findings } of (await listProblems(client, [otherId])).kinds) {
        if (severity !== 'critical') continue
        for (const { subjectId, detail } of findings) critical.add(`${name} ${subjectId}: ${detail}`)
      }
    }
  }
  const stopAndStart = async () => {
    await site.stop('SIGTERM', id)
    await eventually('the voter is missed', async () => (await names()).includes('voter_down'), WAIT)
    await site.start(id)
    await eventually('no problem is left', isClear, WAIT)
  }
  try {
    await eventually('there is no problem', isClear, WAIT)
    await Promise.all([watch(), stopAndStart().finally(() => (isRestarting = false))])
    return [...critical]
  } finally {
    client.close()
  }
}

export const cleanRestarts = (site: Site) => ({
  'a clean restart of each voter is never critical': async () => {
    await site.start(1, 2, 3)
    await site.write('before')
    for (const id of site.voterIds) assert.deepEqual(await restart(site, id), [], `node ${id}`)
  },
})
