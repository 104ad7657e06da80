// A static quorum in which nodes of release 0.7 and of this checkout work together. Node 2 is only a controller, and
// node 4 is only a broker.

import assert from 'node:assert/strict'
import { eventually } from '../../harness/until.ts'
import { buildRelease } from '../../release/builds.ts'
import { milenaCommand } from '../built.ts'
import { expect } from '../harness.ts'
import { votersOf } from './dynamic-site.ts'
import { type Site, sparePort, WAIT } from './site.ts'

export const besideRelease = (site: Site) => {
  site.brokerIds = [1, 3, 4]
  const voters = votersOf(site)
  const startRelease = async (...ids: number[]) => {
    const command = milenaCommand(await buildRelease('seventh'))
    for (const id of ids) site.launch(id, {}, {}, { command })
    await site.ready(...ids)
  }
  /** Without voter 1, the others have a majority only if the new member votes. */
  const replaceDisk = async (id: number, start: (id: number) => Promise<void>, startFirst: typeof start) => {
    const before = await site.memberId(id)
    await site.stop('SIGKILL', id)
    site.wipe(id)
    await start(id)
    assert.notEqual(await site.memberId(id), before)
    await voters.are(1, 2, 3)
    await site.checkWhole()
    await site.stop('SIGKILL', 1)
    await site.write(`new-disk-${id}`)
    await startFirst(1)
  }
  const start = (id: number) => site.start(id)
  /** The command fails for other reasons while a node that has just started is not registered. */
  const refusesDynamic = async (reason: RegExp) => {
    const check = async () => expect(await voters.failure('cluster', 'voters', 'make-dynamic', '--yes'), reason) ?? true
    await eventually('the refusal', check, WAIT)
    assert.equal((await voters.list()).is_dynamic, false)
  }

  return {
    'a voter with a new disk joins two voters of release 0.7': async () => {
      await startRelease(1, 2, 3)
      await site.start(4)
      await site.write('first')
      await site.checkWhole()
      await replaceDisk(3, start, startRelease)
    },
    'the quorum is not made dynamic beside a voter of release 0.7': async () => {
      await site.stop('SIGTERM', 1)
      await site.start(1)
      // The last node of release 0.7 is usually the controller now, and no longer once it has restarted.
      await refusesDynamic(/INVALID_UPDATE_VERSION/)
      await site.stop('SIGTERM', 2)
      await site.write('newer-controller')
      await startRelease(2)
      await refusesDynamic(/Voter 2 runs release 0\.7/)
    },
    'a voter of release 0.7 with a new disk joins two newer voters': () => replaceDisk(2, startRelease, start),
    'the quorum is not made dynamic beside a broker of release 0.7': async () => {
      await site.stop('SIGTERM', 2)
      await site.start(2)
      await site.stop('SIGTERM', 4)
      await startRelease(4)
      await refusesDynamic(/Broker 4 runs release 0\.7/)
    },
    'after a voter has moved, the cluster goes back to release 0.7, one node at a time': async () => {
      await site.stop('SIGTERM', 3)
      const { controllerPort } = site
      site.controllerPort = (id) => (id === 3 ? sparePort(3) : controllerPort(id))
      await site.start(3)
      await eventually('the new address', async () => (await voters.command()).includes(`:${sparePort(3)} `), WAIT)
      // A node of release 0.7 takes the new address only from its file.
      for (const id of [4, 1, 2, 3]) {
        await site.stop('SIGTERM', id)
        await startRelease(id)
        await site.write(`back-${id}`)
        await site.checkWhole()
      }
      await site.stop('SIGKILL', 1)
      await site.write('without-1')
    },
  }
}
