// Jobs that are running, failing or dead: their lists, the search by id, and retrying and cancelling them.

import assert from 'node:assert/strict'
import { eventually } from '../../harness/until.ts'
import type { Flow } from '../flow.ts'

const NAME = 'job-lists-mail'
const PATH = `/v2/{project}/queues/${NAME}`
const LARGE_NUMBER = '12345678901234567890'
const ERROR = `Error: 451 4.7.1 <img src=x onerror=alert(1)> is greylisted, try again later
    at SMTPConnection._formatError (/srv/mailer/node_modules/smtp/lib/connection.js:790:19)
    at async sendInvoice (/srv/mailer/src/jobs/send-invoice.ts:42:5)`
const HTML = '<p>Thank you</p>'.repeat(200)
/** One more than a page holds. */
const FAILING_COUNT = 21

export const flow: Flow = async ({ broker, visit, step }) => {
  const settings = { redrive_policy: 'enable', max_consume_count: 3, groups: [{ name: 'workers' }] }
  await broker.rest('POST', '/v2/{project}/queues', { name: NAME, ...settings })
  /** Sends jobs and receives them. With an outcome, it reports that for each. Resolves to their ids. */
  const run = async (count: number, outcome?: object): Promise<string[]> => {
    const ids: string[] = []
    for (let index = 0; index < count; index++) {
      const body = `{"invoice":${LARGE_NUMBER},"to":"customer-${index}@example.com","html":"${HTML}"}`
      await broker.rest('POST', `${PATH}/messages/import`, { value: body })
      const [job] = await broker.rest('GET', `${PATH}/groups/workers/messages?time_wait=30&ack_wait=300`)
      ids.push(job.message_id)
      if (outcome)
        await broker.rest('POST', `${PATH}/groups/workers/ack`, { message: [{ handler: job.handler, ...outcome }] })
    }
    return ids
  }
  const stateOf = async (id: string) => (await broker.rest('GET', `${PATH}/jobs/${id}`)).groups[0]
  const dead = await run(2, { status: 'reject', reason: ERROR })
  const failing = await run(FAILING_COUNT, { status: 'fail', reason: ERROR, delay_time: 3_600_000 })
  const [running] = await run(1)
  const admin = await visit('admin', `/queues/${NAME}/running`)
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string, within = page.locator('body')) =>
    within.getByRole('button', { name, exact: true }).click()
  const row = (id: string) => page.getByRole('row').filter({ hasText: id })
  const view = (name: string) => page.getByLabel('State of the jobs').getByText(name).click()
  const find = async (id: string) => {
    await page.getByLabel('Find a job by its id').fill(id)
    await page.keyboard.press('Enter')
  }

  await step('the former address of the locks shows the running jobs, with every digit of their bodies', async () => {
    await row(running!).getByText(LARGE_NUMBER).waitFor()
    await row(running!).getByText('admin at 127.0.0.1').waitFor()
    await admin.inspect('running')
  })

  await step('failing jobs come in pages with their whole errors, and one is retried and one cancelled', async () => {
    await view('Failing')
    const rows = page.getByRole('table', { name: 'Failing jobs' }).locator('tbody tr')
    assert.equal(await rows.first().locator('.job-error').innerText(), ERROR)
    assert.equal(await page.locator('main img').count(), 0)
    await click('Next')
    await rows.nth(1).waitFor({ state: 'detached' })
    const retried = await rows.getByRole('link').innerText()
    await click('Retry', rows)
    await admin.sees('Ended the wait of 1 job')
    assert.equal((await stateOf(retried)).next_at, undefined)
    await click('Previous')
    const cancelled = failing.find((id) => id !== retried)!
    await row(cancelled).waitFor()
    await admin.inspect('failing')
    await click('Cancel', row(cancelled))
    await click('Never deliver it')
    await row(cancelled).waitFor({ state: 'detached' })
    assert.equal((await stateOf(cancelled)).state, 'cancelled')
    await click('Retry all')
    await click('Retry', dialog)
    await admin.sees(/Ended the wait of \d\d jobs/)
    const { jobs } = await broker.rest('GET', `${PATH}/groups/workers/jobs?state=retrying`)
    assert.deepEqual(
      jobs.map((job) => job.next_at),
      Array(FAILING_COUNT - 1).fill(undefined),
    )
  })

  await step('a dead job shows its whole error, and is retried from its row or after a search by its id', async () => {
    await view('Dead')
    await row(dead[1]!).waitFor()
    assert.equal(await row(dead[0]!).locator('.job-error').innerText(), ERROR)
    await admin.inspect('dead')
    await click('Retry', row(dead[0]!))
    await eventually('the job waits', async () => (await stateOf(dead[0]!)).state === 'waiting')
    await find(dead[1]!)
    await dialog.getByText(LARGE_NUMBER).waitFor()
    await admin.inspect('job')
    await click('Retry', dialog)
    await dialog.getByText('Waiting', { exact: true }).waitFor()
    await click('Close', dialog)
    admin.expectStatus(404)
    await find('no/such id')
    await dialog.getByText('Not found').waitFor()
    await click('Close', dialog)
  })

  await step('a paused queue is marked in the list, and a read-only user gets no job and no button', async () => {
    await click('Pause queue')
    await admin.sees('The group workers is paused')
    await broker.createUser('job-lists-viewer', 'read-only', 'project')
    const viewer = await visit('job-lists-viewer', '/queues')
    await viewer.page.getByRole('row', { name: NAME }).getByText('Paused').waitFor()
    await viewer.inspect('list')
    await viewer.open(`/queues/${NAME}/failing`)
    await viewer.sees('Reading jobs needs the role user')
    await viewer.sees('admin at 127.0.0.1')
    assert.equal(await viewer.page.getByRole('button', { name: /retry|cancel|pause|resume/i }).count(), 0)
    await viewer.page.close()
  })

  await page.close()
  await broker.rest('DELETE', PATH)
}
