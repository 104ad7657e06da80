// The home page: empty, with traffic, with problems, and for users with few rights.

import assert from 'node:assert/strict'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import type { Flow } from '../flow.ts'

const TOPIC = 'overview-clicks'
const GROUP = 'overview <script>alert(1)</script> a/b?c#d%'
/** They count as growing only if a check has seen the queue before the first one. */
const DEAD_LETTERS = /Messages are failing|Dead letters are waiting/

const problemOf = (name: string, severity: string, title: string, finding: object) => {
  const findings = [{ topic: '', part: '', count: 0, detail: '', since: Date.now(), observers: [], ...finding }]
  return { name, severity, title, meaning: 'It matters.', remedy: 'Repair it.', unit: '', findings }
}

const DEAD_MACHINE = {
  problems: [
    problemOf('broker_down', 'critical', 'Brokers are down', {
      subject: { type: 'broker', id: '3', name: 'Broker 3' },
      cause: '',
    }),
    problemOf('voter_down', 'warning', 'A voter does not vote', {
      subject: { type: 'voter', id: '3', name: 'Voter 3' },
      cause: 'broker_down',
      observers: [1, 2],
    }),
  ],
}

export const flow: Flow = async ({ broker, visit, step }) => {
  const admin = await visit('admin', '/')
  const { page } = admin

  await step('an empty cluster shows the first step', async () => {
    await page.getByRole('link', { name: 'Create a queue' }).waitFor()
    await admin.sees(`bootstrap.servers=${broker.bootstrap}`)
    await admin.inspect('empty')
  })

  await step("traffic, lag and dead letters appear without a reload, and a group's name stays text", async () => {
    await createTopic(broker.kafka, { name: TOPIC, partitions: 1 })
    await produceRecords(broker.kafka, TOPIC, Array(1200).fill({ value: Buffer.from('click') }))
    await setGroupOffsets(broker.kafka, { id: GROUP, type: 'classic' }, [{ topic: TOPIC, partition: 0, offset: 100n }])
    const queue = await broker.admin.createQueue({
      name: 'overview-jobs',
      redrive_policy: 'enable',
      max_consume_count: 1,
    })
    const group = `${queue.path}/groups/${await broker.admin.createGroup(queue.path, { name: 'workers' })}`
    await broker.admin.call('POST', `${queue.path}/messages`, { messages: [{ body: 'poison' }] })
    const [{ handler }] = await broker.admin.call('GET', `${group}/messages?time_wait=30`)
    await broker.admin.call('POST', `${group}/ack`, { message: [{ handler, status: 'fail' }] })

    await admin.sees(DEAD_LETTERS)
    const link = page.locator('.problem').getByRole('link', { name: 'overview-jobs / workers' })
    assert.equal(await link.getAttribute('href'), `#${queue.path}/dead-letters?group=workers`)
    const row = page.getByRole('row').filter({ hasText: GROUP })
    await row.getByText('1,100').waitFor()
    assert.equal(await row.getByRole('link').getAttribute('href'), `#/groups/${encodeURIComponent(GROUP)}`)
    assert.equal(await page.locator('.chart canvas').count(), 3)
    await admin.inspect('cluster')
    await row.getByRole('link').click()
    await page.getByRole('heading', { name: GROUP, level: 1 }).waitFor()
    await page.goBack()
    await link.click()
    await admin.sees('poison')
    await page.goBack()
  })

  await step('a narrow window has the navigation behind a button', async () => {
    await page.setViewportSize({ width: 380, height: 800 })
    await page.getByRole('navigation', { name: 'Main' }).waitFor({ state: 'hidden' })
    await admin.inspect('narrow')
    await page.getByRole('button', { name: 'Menu' }).click()
    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Overview' }).click()
    await admin.sees(DEAD_LETTERS)
  })

  await step('a dead machine is one entry, with its consequences below it', async () => {
    await page.route('**/milena/v1/problems', (route) => route.fulfill({ json: DEAD_MACHINE }))
    await page.getByRole('heading', { name: 'Brokers are down: Broker 3' }).waitFor()
    const entry = page.locator('.problem').filter({ hasText: 'Brokers are down' })
    await entry.getByText('A voter does not vote').click()
    await admin.sees('seen by brokers 1, 2')
    assert.equal(await page.getByRole('heading', { name: /does not vote/ }).count(), 0)
    await admin.inspect('dead-machine')
    await page.unroute('**/milena/v1/problems')
    await admin.sees(DEAD_LETTERS)
  })

  await step('an unreachable broker leaves the data below a warning, until it responds again', async () => {
    await page.context().setOffline(true)
    await admin.sees('The broker cannot be reached')
    await admin.sees(DEAD_LETTERS)
    await page.context().setOffline(false)
    await page.getByText('The broker cannot be reached').waitFor({ state: 'detached' })
    await page.close()
  })

  await step("a read-only user of one project sees that project's queues, and no page of the cluster", async () => {
    await broker.createUser('overview-reader', 'read-only', 'project')
    const reader = await visit('overview-reader', '/')
    await reader.page.getByRole('row', { name: /overview-jobs/ }).waitFor()
    await reader.sees(DEAD_LETTERS)
    assert.doesNotMatch(await reader.page.innerText('body'), /overview-clicks|Brokers|Topics|Audit/)
    await reader.inspect('project')
  })
}
