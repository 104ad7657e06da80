// Jobs that are due in 30 days, and jobs that have ended, on three voters: through a crash of all nodes, and a restore
// onto new machines.
//
//   node --conditions=milena-source test/clients/tiering/reminders.ts

import assert from 'node:assert/strict'
import { Queue, RejectJob, Worker } from 'milena/jobs'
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
  const optionsAt = ({ services }: Site) => ({
    connection: { urls: services.map((one) => `http://${one}`).join(), accessKey, secretKey },
  })
  const queueAt = (at: Site, name = 'mail') => new Queue(name, optionsAt(at))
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

  const endings = new Map<string, unknown>()
  const endingOf = (queue: Queue, id: string) => queue.wait(id).catch(({ state }) => `ends as ${state}`)

  /** Checks the jobs that have ended, and lets more end: with a result, without one, and as dead letters. */
  async function checkAndFinish(at: Site): Promise<void> {
    await using queue = queueAt(at, 'invoices')
    await queue.create()
    for (const [id, ending] of endings) assert.deepEqual(await endingOf(queue, id), ending)
    const work = ({ body }) => (body === 'reject' ? Promise.reject(new RejectJob('no address')) : (body ?? undefined))
    await using _worker = new Worker(queue.name, work, optionsAt(at))
    for (const body of [1, 2, 3].flatMap((number) => [{ invoice: endings.size + number }, null, 'reject'])) {
      const id = await queue.send(body)
      endings.set(id, body === 'reject' ? 'ends as dead' : (body ?? undefined))
      assert.deepEqual(await endingOf(queue, id), endings.get(id))
    }
  }

  await step('reminders are sent to every partition, and some are cancelled', async () => {
    await using queue = queueAt(lost)
    await queue.create()
    for (let order = 0; order < 12; order++) ids.push(await queue.send({ order }, { runAt, key: `${order}` }))
    await findAndCancel(queue, 0)
    await checkAndFinish(lost)
  })

  await step('after a crash of all nodes, each is found by its id and can be cancelled', async () => {
    await Promise.all(lost.nodes.map((node) => node.kill()))
    await start(lost)
    await using queue = queueAt(lost)
    await findAndCancel(queue, 3)
    await checkAndFinish(lost)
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
    await checkAndFinish(restored)
  })
})
