// Creating, finding, configuring, extending and deleting topics; managed topics; a read-only user.

import assert from 'node:assert/strict'
import { createTopic } from '../../../client/admin/topics.ts'
import type { Flow } from '../flow.ts'

const TOPIC = 'topics-orders'

export const flow: Flow = async ({ broker, visit, step }) => {
  const admin = await visit('admin', '/topics')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const configs = async (): Promise<Record<string, string>> => {
    const listed: { name: string; value: string; source: string }[] = (
      await broker.rest('GET', `/milena/v1/topics/${TOPIC}/configs`)
    ).configs
    return Object.fromEntries(listed.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, value]))
  }
  admin.expectStatus(400)

  await step('the form keeps its input after a refusal, and creates the topic', async () => {
    await click('Create topic')
    await dialog.getByLabel('Name', { exact: true }).fill(TOPIC)
    await dialog.getByLabel('Partitions').fill('2')
    await dialog.getByLabel('Replicas').fill('3')
    await dialog.getByLabel('Retention').selectOption('1 day')
    await click('Create')
    await admin.sees('INVALID_REPLICATION_FACTOR')
    await admin.inspect('create')
    await dialog.getByLabel('Replicas').fill('1')
    await page.keyboard.press('Enter')
    await admin.sees('No messages yet')
    assert.deepEqual(await configs(), { 'retention.ms': '86400000' })
    await admin.inspect('empty')
  })

  await step('partitions are added', async () => {
    await page.getByRole('link', { name: 'Partitions' }).click()
    await click('Add partitions')
    await dialog.getByLabel('Partitions in all').fill('4')
    await click('Add')
    await page.getByRole('table', { name: 'Partitions' }).getByRole('link', { name: '3' }).waitFor()
    await admin.inspect('partitions')
  })

  await step('changes of configs are shown before they are saved', async () => {
    await page.getByRole('link', { name: 'Configs' }).click()
    await click('Reset retention.ms')
    await page.getByLabel('Search configs').fill('delay')
    await page.waitForURL(/search=delay/)
    await page.getByRole('textbox', { name: 'milena.delay.max.bytes' }).fill('2097152')
    await admin.inspect('configs')
    await click('Review 2 changes')
    assert.match(await dialog.innerText(), /retention\.ms\s+86400000 \(1 d\)\s+604800000 \(7 d\)/)
    assert.deepEqual(await configs(), { 'retention.ms': '86400000' })
    await admin.inspect('review')
    await click('Save')
    await admin.sees('Saved 2 configs')
    assert.deepEqual(await configs(), { 'milena.delay.max.bytes': '2097152' })
  })

  await step("the list searches and sorts, and a queue's topic links to the queue and cannot be deleted", async () => {
    await createTopic(broker.kafka, { name: 'topics-payments', partitions: 9 })
    const queue = await broker.rest('POST', '/v2/{project}/queues', { name: 'topics-jobs' })
    await admin.open('/topics')
    await page.getByLabel('Search topics').fill('TOPICS-')
    await page.waitForURL(/search=TOPICS-/)
    await click('Partitions')
    await page.getByRole('row').nth(1).getByText('topics-payments').waitFor()
    await click(`Details of ${queue.id}`)
    const ofQueue = page.getByRole('table', { name: 'Topics of the queue' })
    await ofQueue.getByRole('link', { name: 'topics-jobs (delayed)' }).waitFor()
    assert.doesNotMatch(await page.innerText('main'), /k-[0-9a-f]{8}/)
    await admin.inspect('list')
    await ofQueue.getByRole('link', { name: 'topics-jobs', exact: true }).click()
    await page.getByRole('heading', { name: 'topics-jobs', level: 1 }).waitFor()
    await admin.sees(queue.kafka_topic)
    await admin.sees('belongs to the queue')
    assert.equal(await page.getByRole('link', { name: 'topics-jobs' }).getAttribute('href'), `#/queues/${queue.id}`)
    assert.equal(await page.getByRole('button', { name: /Delete|Add partitions/ }).count(), 0)
    await admin.inspect('of-queue')
    await admin.open(`/topics/${TOPIC}`)
    await admin.sees('No messages yet')
    await broker.rest('DELETE', `/v2/{project}/queues/${queue.id}`)
  })

  await step('a read-only user sees configs, but no message and no control', async () => {
    await broker.createUser('topics-reader', 'read-only', 'domain')
    const reader = await visit('topics-reader', `/topics/${TOPIC}/configs`)
    await reader.sees('2097152')
    const main = reader.page.getByRole('main')
    assert.equal(await main.getByRole('textbox').count(), 0)
    assert.equal(await main.getByRole('link', { name: 'Messages' }).count(), 0)
    assert.equal(await main.getByRole('button', { name: /^(Delete|Reset)/ }).count(), 0)
    await reader.open('/topics?create=1')
    await reader.sees('topics-payments')
    assert.equal(await reader.page.getByText(/Create (a )?topic/).count(), 0)
    await reader.page.close()
  })

  await step('deleting needs the name', async () => {
    await click('Delete')
    await dialog.getByText('No backup has these messages').waitFor()
    await dialog.getByRole('textbox').fill('topics-order')
    assert.ok(await dialog.getByRole('button', { name: 'Delete topic' }).isDisabled())
    await dialog.getByRole('textbox').fill(TOPIC)
    admin.expectStatus(404)
    await click('Delete topic')
    await admin.sees(`Deleted the topic ${TOPIC}`)
    await assert.rejects(broker.rest('GET', `/milena/v1/topics/${TOPIC}`), /404/)
  })
}
