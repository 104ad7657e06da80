// A tiered topic's figures, restore points, and failing uploads. The broker is the flow's own, because it logs errors.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { until } from '../../harness/until.ts'
import { startBroker } from '../broker.ts'
import type { Flow } from '../flow.ts'

export const flow: Flow = async ({ visit, step }) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-console-bucket-'))
  const [bucket, volume] = [join(directory, 'bucket'), join(directory, 'volume')]
  mkdirSync(volume)
  // A write in flight would create a missing directory again, but cannot replace a dangling link.
  symlinkSync(volume, bucket)
  const broker = await startBroker([
    'remote.log.storage.system.enable=true',
    `milena.remote.url=file://${bucket}`,
    'milena.remote.max.delay.ms=0',
    'remote.log.manager.task.interval.ms=200',
  ])
  const untilTier = async (holds: (tier: { bucket_size: number; error: string | null }) => unknown) => {
    const probe = async () => holds((await broker.rest('GET', '/milena/v1/topics/events')).tier)
    await until('the state of the tier changes', probe, { limitMs: 120_000, pollMs: 100 })
  }
  const produce = () => produceRecords(broker.kafka, 'events', [{ partition: 0, value: Buffer.alloc(3000, 'x') }])
  try {
    await createTopic(broker.kafka, { name: 'plain', partitions: 1 })
    await createTopic(broker.kafka, { name: 'events', partitions: 2, configs: { 'remote.storage.enable': 'true' } })
    await produce()
    await untilTier((tier) => tier.bucket_size > 0)
    const admin = await visit('admin', '/topics', broker.url)
    const { page } = admin

    await step('the list shows the size of each tier', async () => {
      await page.getByRole('columnheader', { name: 'In bucket' }).waitFor()
      assert.equal(
        await page
          .getByRole('row', { name: /^events/ })
          .getByText(/^3(\.\d+)? KiB$/)
          .count(),
        2,
      )
      await page
        .getByRole('row', { name: /^plain/ })
        .getByText('not tiered')
        .waitFor()
      await admin.inspect('list')
    })

    await step('the overview says what a disaster would lose', async () => {
      await admin.open('/')
      await admin.sees('A restore lacks the records of 1 topic: plain')
      await admin.sees('The last complete one')
      await admin.inspect('backups')
    })

    await step('a restore point is taken, and its page says how to bring a topic back', async () => {
      await broker.admin.createQueue({ name: 'reminders' })
      await admin.open('/backups')
      await page.getByRole('button', { name: 'Take a point' }).click()
      const taken = page.getByRole('row', { name: /Taken by hand/ })
      await taken.getByText('Partial').waitFor()
      await admin.inspect('points')
      await taken.getByRole('link').click()
      await page.getByText(/^The point lacks .*the records of \d of the topics/).waitFor()
      await page.getByRole('row', { name: /plain/ }).getByText('0 of 1').waitFor()
      await page
        .getByRole('row', { name: /events/ })
        .getByRole('button')
        .click()
      await page.getByText(/^milena backups .* events --point \d+/).waitFor()
      await page.getByRole('table', { name: 'Queues' }).getByText('reminders').waitFor()
      await admin.inspect('point')
    })

    await step('the dialog that deletes a topic says whether the newest backup has it', async () => {
      for (const [topic, text] of [
        ['events', /^Restore point \d+ has the messages up to/],
        ['plain', /has none of these messages/],
      ] as const) {
        await admin.open(`/topics/${topic}`)
        await page.getByRole('button', { name: 'Delete', exact: true }).click()
        await page.getByRole('dialog').getByText(text).waitFor()
        await page.keyboard.press('Escape')
      }
    })

    await step('the overview and the topic name the cause of failing uploads', async () => {
      renameSync(volume, `${volume}-away`)
      await produce()
      await untilTier((tier) => tier.error)
      await admin.open('/')
      const uploads = page.locator('.problem').filter({ hasText: 'Uploads to the bucket fail' })
      const reason = uploads.getByText(`the directory ${bucket} does not exist`).filter({ visible: true })
      // Once the bucket's maintenance has failed too, it heads the entry, and the uploads are a closed consequence.
      // The maintenance gives another reason if the directory went away in the middle of its call.
      const isShown = async () => {
        const closed = uploads.locator('details:not([open]) > summary').filter({ hasText: 'Uploads to the bucket' })
        if (await closed.isVisible()) await closed.click()
        return (await reason.count()) > 0
      }
      await until('the overview shows the reason', isShown, { limitMs: 45_000, pollMs: 200 })
      await admin.inspect('overview')
      await admin.open('/topics/events/partitions')
      await page.locator('.notice').getByText(`the directory ${bucket} does not exist`).waitFor()
      assert.equal(await page.getByRole('row').getByText('Failing').count(), 1)
      await admin.inspect('topic')
      await page.setViewportSize({ width: 390, height: 860 })
      await admin.inspect('topic-narrow')
    })
    await page.close()
  } finally {
    await broker.stop()
    rmSync(directory, { recursive: true })
  }
}
