// Jobs that are due in 30 days, on three voters: through a crash of all nodes, and a restore onto new machines.
//
//   node --conditions=milena-source test/clients/tiering/reminders.ts

import assert from 'node:assert/strict'
import { Queue } from 'milena/jobs'
import { eventually } from '../../harness/until.ts'
import { untilInSync } from '../cluster/servers.ts'
import { logIn } from '../dms/session.ts'
import { runAndExit } from '../mirror/case.ts'
import { command, createBucket, site } from './sites.ts'

type Site = Awaited<ReturnType<typeof site>>

async function start({ nodes }: Site): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
}

await runAndExit('reminders', async ({ root, step }) => {
  createBucket(root)
  const lost = await site(root, 'lost', 3)
  await start(lost)
  const { access: accessKey, secret: secretKey } = await (await logIn(lost.services[0]!)).createAccessKey()
  const queueAt = ({ services }: Site) =>
    new Queue('mail', { connection: { urls: services.map((one) => `http://${one}`).join(), accessKey, secretKey } })
  const runAt = new Date(Date.now() + 30 * 86_400_000)
  const ids: string[] = []

  /** The first `cancelledCount` jobs are cancelled. Checks that, and cancels three more. */
  async function findAndCancel(queue: Queue, cancelledCount: number): Promise<void> {
    for (const [at, id] of ids.entries()) {
      const { state, nextAt } = (await queue.state(id))!
      assert.deepEqual([state, nextAt], at < cancelledCount ? ['cancelled', undefined] : ['delayed', runAt])
    }
    for (const id of ids.slice(cancelledCount, cancelledCount + 3)) assert.equal(await queue.cancel(id), 'cancelled')
    const { delayed, waiting } = await queue.counts()
    assert.deepEqual([delayed, waiting], [ids.length - cancelledCount - 3, 0])
  }

  await step('reminders are sent to every partition, and some are cancelled', async () => {
    await using queue = queueAt(lost)
    await queue.create()
    for (let order = 0; order < 12; order++) ids.push(await queue.send({ order }, { runAt, key: `${order}` }))
    await findAndCancel(queue, 0)
  })

  await step('after a crash of all nodes, each is found by its id and can be cancelled', async () => {
    await Promise.all(lost.nodes.map((node) => node.kill()))
    await start(lost)
    await using queue = queueAt(lost)
    await findAndCancel(queue, 3)
  })

  await step('the same holds after new voters have restored the cluster', async () => {
    await eventually('a complete restore point', () => command(lost, 'backups', 'take'))
    await Promise.all(lost.nodes.map((node) => node.kill()))
    const restored = await site(root, 'restored', 3, ['milena.remote.restore=true'])
    await start(restored)
    await command(restored, 'backups', 'progress', '--wait')
    await using queue = queueAt(restored)
    await findAndCancel(queue, 6)
    await findAndCancel(queue, 9)
  })
})
