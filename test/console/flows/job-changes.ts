// The pages of jobs while the server changes under them: lists, counts, selections, the focus, and what is at stake.

import assert from 'node:assert/strict'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { eventually } from '../../harness/until.ts'
import type { Flow } from '../flow.ts'

const QUEUES = '/v2/{project}/queues'
const NAME = 'job-changes-invoices-for-customers-in-the-european-union'
const PATH = `${QUEUES}/${NAME}`
const GROUP = `${PATH}/groups/workers`
const ERROR = `Error: connect ECONNREFUSED ${'at /srv/mailer/src/jobs/send-invoice.ts:42:5 '.repeat(40)}`

export const flow: Flow = async ({ broker, visit, step }) => {
  const create = (name: string, settings = {}) =>
    broker.rest('POST', QUEUES, {
      name,
      max_attempts: 3,
      partition_count: 1,
      groups: [{ name: 'workers' }],
      ...settings,
    })
  const send = async (message: object, path = PATH): Promise<string> =>
    (await broker.rest('POST', `${path}/messages`, { messages: [message], return_id: true })).messages[0].id
  const work = async (outcome: object, group = GROUP) => {
    const [{ handler }] = await broker.rest('GET', `${group}/messages?time_wait=30&max_msgs=1`)
    await broker.rest('POST', `${group}/ack`, { message: [{ handler, ...outcome }] })
  }
  await create(NAME, { description: 'Sends the invoices' })
  const dead: string[] = []
  for (const body of ['apple', 'pear', 'plum', 'quince']) {
    dead.push(await send({ body }))
    await work({ status: 'reject', reason: body === 'apple' ? ERROR : 'first run' })
  }
  const [apple = '', pear = '', plum = '', quince = ''] = dead
  const admin = await visit('admin', `/queues/${NAME}/dead-letters`)
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string, within = page.locator('body')) =>
    within.getByRole('button', { name, exact: true }).click()
  const row = (text: string) => page.getByRole('row').filter({ hasText: text })
  const open = (rest: string) => admin.open(`/queues/${NAME}/${rest}`)
  const isFocused = (selector: string) => page.locator(`${selector}:focus`).waitFor()
  const hasRoomForJobs = async () => {
    assert.ok((await page.locator('.job-summary').first().boundingBox())!.width >= 250)
  }

  await step('a dead job keeps its count of attempts, and a long error is marked as cut', async () => {
    await broker.rest('PATCH', PATH, { max_attempts: 7 })
    await admin.sees('after 7 attempts')
    assert.equal(await row(apple).locator('[data-title=Attempts]').innerText(), '1')
    assert.equal(await row(apple).locator('.job-error').textContent(), `${ERROR.slice(0, 997)}…`)
    await admin.atEachWidth('dead', hasRoomForJobs)
  })

  await step('a retried job leaves the list, which keeps the focus, and returns when it fails again', async () => {
    await row(pear).getByRole('button', { name: 'Retry' }).press('Enter')
    await row(pear).waitFor({ state: 'detached' })
    await isFocused('tbody tr')
    await work({ status: 'reject', reason: 'second run' })
    await row(pear).getByText('second run').waitFor()
    // This leaves the total as it was.
    await broker.rest('POST', `${GROUP}/deadletters/resend`, { messages: [{ message_offset: 4 }] })
    await work({ status: 'reject', reason: 'third run' })
    await row(pear).getByText('third run').waitFor()
    await admin.sees('All causes (4)')
    await admin.sees('Rejected (4)')
  })

  await step('a row that a search hides is no longer selected', async () => {
    await row(apple).getByRole('checkbox').check()
    await open('dead-letters?text=plum')
    await row(apple).waitFor({ state: 'detached' })
    await row(plum).getByRole('checkbox').check()
    await click('Discard 1 selected')
    await dialog.getByLabel('Type workers to confirm').fill('workers')
    await click('Discard', dialog)
    await admin.sees('Discarded 1 dead letter')
    await open(`dead-letters?job=${plum}`)
    await dialog.getByText('Discarded', { exact: true }).waitFor()
    assert.equal(await dialog.getByRole('button', { name: /Retry|Cancel/ }).count(), 0)
    await click('Close', dialog)
  })

  await step('a confirmation whose selected row has left discards nothing else', async () => {
    await row(quince).getByRole('checkbox').check()
    await click('Discard 1 selected')
    await broker.rest('POST', `${GROUP}/deadletters/discard`, { messages: [{ message_offset: 3 }] })
    await page.locator('tr', { hasText: quince }).waitFor({ state: 'detached' })
    await dialog.getByLabel('Type workers to confirm').fill('workers')
    await click('Discard', dialog)
    await admin.sees('Discarded 0 dead letters')
    assert.equal((await broker.rest('GET', `${GROUP}/jobs?state=dead`)).jobs.length, 2)
  })

  await step('the arrow keys choose a view of the jobs, and Cancel leaves the focus in the list', async () => {
    const failing = [await send({ body: 'fig' })]
    await work({ status: 'fail', reason: ERROR.slice(0, 200), delay_time: 3_600_000 })
    await broker.rest('POST', `${PATH}/messages/import`, { value: '//79', value_encoding: 'base64' })
    await work({ status: 'fail', delay_time: 3_600_000 })
    await page.getByRole('radio', { name: 'Dead' }).focus()
    for (const view of ['failing', 'running', 'dead-letters', 'failing']) {
      await page.keyboard.press('ArrowLeft')
      await page.waitForURL(new RegExp(`/${view}`))
      await page.locator('main .table').first().waitFor()
      await isFocused('[type=radio]:checked')
    }
    await row('//79').getByText('base64').waitFor()
    await admin.atEachWidth('failing', hasRoomForJobs)
    await row(failing[0]!).getByRole('button', { name: 'Cancel' }).press('Enter')
    await click('Never deliver it')
    await row(failing[0]!).waitFor({ state: 'detached' })
    await isFocused('tbody tr')
  })

  await step('a send whose response is lost stores one job when it is repeated, and links to it', async () => {
    const before = (await broker.rest('GET', PATH)).produced_messages
    const loseResponse = (route) => route.fetch().then(() => route.abort())
    await page.route(/\/messages$/, loseResponse, { times: 1 })
    await click('Send message')
    await dialog.getByLabel('Body').fill('"once"')
    await click('Send', dialog)
    await admin.sees('The broker cannot be reached')
    await click('Send', dialog)
    await page.locator('.toast').getByRole('link').click()
    await dialog.getByText('"once"').waitFor()
    await admin.atEachWidth('job')
    await click('Close', dialog)
    assert.equal((await broker.rest('GET', PATH)).produced_messages, before + 1)
  })

  await step('a job leaves the backlog when it is done, and the delayed ones when it is due', async () => {
    await open('messages?backlog=workers')
    await row('"once"').waitFor()
    await work({ status: 'success' })
    await row('"once"').waitFor({ state: 'detached' })
    await send({ body: 'later', delay_time: 3_600_000 })
    await open('delayed')
    await row('"later"').waitFor()
    await send({ body: 'soon', delay_time: 10_000 })
    await row('"soon"').waitFor()
    await row('"soon"').waitFor({ state: 'detached' })
    await admin.atEachWidth('delayed')
  })

  await step('a job or a group whose id is a dot segment is shown', async () => {
    for (const id of ['.', '..']) {
      await broker.rest('POST', `${PATH}/messages/import`, {
        value: `"dots${id}"`,
        headers: [{ key: 'dms.id', value: id }],
      })
      await open(`groups?job=${id}`)
      await dialog.getByText(`"dots${id}"`).waitFor()
    }
    await createTopic(broker.kafka, { name: 'job-changes-topic', partitions: 1 })
    for (const id of ['.', '..']) {
      await setGroupOffsets(broker.kafka, { id, type: 'classic' }, [
        { topic: 'job-changes-topic', partition: 0, offset: 0n },
      ])
      await admin.open(`/groups/${id}`)
      await page.getByRole('heading', { name: id, exact: true }).waitFor()
      await admin.sees('job-changes-topic')
    }
    await open('groups')
  })

  await step('the confirmation of a reset ends when its target changes', async () => {
    await click('Actions for workers')
    await page.getByRole('menuitem', { name: 'Reset position' }).click()
    await dialog.getByLabel('Type workers to confirm').fill('workers')
    await dialog.getByLabel('Move to').selectOption('end')
    await eventually('it is empty', async () => (await dialog.getByLabel('Type workers').inputValue()) === '')
    await click('Cancel', dialog)
    await isFocused('[aria-label="Actions for workers"]')
    await admin.atEachWidth('groups')
  })

  await step('a shorter retention with an expiry is saved only after a confirmation that counts the jobs', async () => {
    await open('settings?edit=1')
    await dialog.getByText('Messages and de-duplication').click()
    await dialog.getByLabel('Retention', { exact: true }).fill('1h')
    await click('Save', dialog)
    await admin.sees('Unfinished ones stay')
    await click('Cancel', page.getByRole('dialog', { name: 'Shorten the retention' }))
    await page.getByRole('checkbox', { name: 'Expire unfinished messages' }).check()
    await click('Save', dialog)
    const atStake = page.getByRole('table', { name: 'At stake' }).locator('tbody td')
    await atStake.first().waitFor()
    const [{ available_messages: unfinished }] = (await broker.rest('GET', `${PATH}/groups`)).groups
    assert.ok(unfinished > 0)
    assert.deepEqual(await atStake.allInnerTexts(), ['workers', String(unfinished), '2'])
    await admin.atEachWidth('expiry')
    assert.equal((await broker.rest('GET', PATH)).retention_seconds, 3 * 86_400)
    await page.getByLabel(`Type ${NAME} to confirm`).fill(NAME)
    await click('Save and delete')
    await admin.sees('Saved the settings')
    const { retention_seconds: seconds, expire } = await broker.rest('GET', PATH)
    assert.deepEqual([seconds, expire], [3600, true])
  })

  await step('forwarded dead letters count once, and the deletion of their queue names its source', async () => {
    const target = await create('job-changes-target')
    await create('job-changes-source', { dead_letter_queue_id: target.id })
    await send({ body: 1 }, `${QUEUES}/job-changes-source`)
    await work({ status: 'reject' }, `${QUEUES}/job-changes-source/groups/workers`)
    await broker.rest('POST', `${GROUP}/pause`)
    await admin.open('/queues?search=job-changes')
    for (const [name, count] of Object.entries({ 'job-changes-target': '1', 'job-changes-source': '0' })) {
      await row(name).locator('[data-title="Dead letters"]').getByText(count, { exact: true }).waitFor()
    }
    await admin.atEachWidth('list', async () => {
      const [mark, cell] = [
        await row(NAME).getByText('Paused').boundingBox(),
        await row(NAME).locator('.first').boundingBox(),
      ]
      assert.ok(mark!.x + mark!.width <= cell!.x + cell!.width)
    })
    await admin.open('/queues/job-changes-target/settings')
    await page.locator('.stat', { hasText: 'Dead letters' }).getByText('1', { exact: true }).waitFor()
    await click('Delete queue')
    await admin.sees('It is the dead letter queue of job-changes-source')
    assert.deepEqual(await dialog.locator('tbody td').allInnerTexts(), ['workers', '1', '0'])
    await admin.inspect('delete')
    await admin.atEachWidth('delete')
  })

  await step("a read-only user's link to a job says which role it needs", async () => {
    await broker.createUser('job-changes-viewer', 'read-only', 'project')
    const viewer = await visit('job-changes-viewer', `/queues/${NAME}?job=${apple}`)
    await viewer.sees('Reading a job needs the role user')
    await viewer.page.close()
  })

  await page.close()
  for (const name of [NAME, 'job-changes-source', 'job-changes-target'])
    await broker.rest('DELETE', `${QUEUES}/${name}`)
}
