// A schedule is created, sends, is edited, loses the right to send, and is deleted.

import assert from 'node:assert/strict'
import { until } from '../../harness/until.ts'
import type { Flow } from '../flow.ts'

const BODY = '{"report":12345678901234567890}'

export const flow: Flow = async ({ broker, visit, step }) => {
  const queues = '/v2/{project}/queues'
  const { id } = await broker.rest('POST', queues, { name: 'schedules-reports', groups: [{ name: 'workers' }] })
  const url = `${queues}/${id}/schedules/sales`
  const admin = await visit('admin', `/queues/${id}/schedules`)
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const submit = async (name: string) => {
    await click(name)
    await dialog.waitFor({ state: 'detached' })
  }

  await step('refuses an expression that is never due, and creates a schedule that sends', async () => {
    await click('Create schedule')
    await dialog.getByLabel('Name', { exact: true }).fill('daily sales')
    await admin.sees('A name can have only letters, digits, _ and -.')
    await dialog.getByLabel('Name', { exact: true }).fill('sales')
    await dialog.getByLabel('Cron expression').fill('0 0 30 2 *')
    await dialog.getByLabel('Time zone').fill('Europe/Berlin')
    await dialog.getByLabel('Body').fill(BODY)
    admin.expectStatus(400)
    await click('Save')
    await admin.sees('is never due')
    await admin.inspect('create')
    await dialog.getByLabel('Cron expression').fill('* * * * * *')
    await submit('Save')
    await admin.sees('Active')
    await until('the schedule sends', async () => (await broker.rest('GET', url)).last_sent !== undefined)
  })

  await step('edits it without rounding its body', async () => {
    await click('Edit')
    assert.equal(await dialog.getByLabel('Body').inputValue(), BODY)
    await dialog.getByLabel('Cron expression').fill('30 2 * * MON-FRI')
    await submit('Save')
    await admin.sees('30 2 * * MON-FRI')
    assert.equal((await broker.rest('GET', url)).time_zone, 'Europe/Berlin')
  })

  await step('pauses and resumes it', async () => {
    await click('Pause')
    await admin.sees('Paused')
    assert.equal((await broker.rest('GET', url)).status, 'paused')
    await click('Resume')
    await admin.sees('Active')
  })

  await step('says why it sends nothing, and deletes it', async () => {
    const policies = [{ effect: 'Deny', users: ['admin'], actions: ['DMS:ProduceMessages'] }]
    await broker.rest('PUT', `${queues}/${id}/policies`, { policies })
    await admin.sees('forbids the owner admin to send')
    await admin.inspect('list')
    await admin.atEachWidth('list')
    await broker.rest('PUT', `${queues}/${id}/policies`, { policies: [] })
    await click('Delete')
    await dialog.getByLabel('Type sales to confirm').fill('sales')
    await submit('Delete schedule')
    await admin.sees('The queue has no schedules')
    await admin.page.close()
    await broker.rest('DELETE', `${queues}/${id}`)
  })
}
