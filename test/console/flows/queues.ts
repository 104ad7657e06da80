// Queues: from the creation of one to the redrive of a dead letter, then every other tab, and a read-only user.

import assert from 'node:assert/strict'
import { deleteRecords } from '../../../client/admin/offsets.ts'
import type { Flow } from '../flow.ts'

const NAME = 'queues-orders'
const JOBS = 'queues-jobs'
const SCRIPT = '<script>alert(1)</script><img src=x onerror=alert(2)>'
const LARGE_NUMBER = '12345678901234567890'

export const flow: Flow = async ({ broker, visit, step }) => {
  const admin = await visit('admin', '/queues')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string, within = page.locator('body')) =>
    within.getByRole('button', { name, exact: true }).click()
  const tab = (name: string) => page.getByLabel('Views of the queue').getByRole('link', { name }).click()
  const submit = async (name: string) => {
    await click(name, dialog)
    await dialog.waitFor({ state: 'detached' })
  }
  const send = async (body: string, fill: () => Promise<unknown> = async () => {}) => {
    await click('Send message')
    await dialog.getByLabel('Body').fill(body)
    await fill()
    await submit('Send')
  }
  const receiveAnd = async (action: 'Fail' | 'Reject' | 'Acknowledge', outcome: string) => {
    await click('Receive')
    await click(action)
    await admin.sees(outcome)
  }
  const inspectBothWidths = async (name: string) => {
    const size = page.viewportSize()!
    await admin.inspect(name)
    await page.setViewportSize({ width: 380, height: 800 })
    await admin.inspect(`${name}-narrow`)
    await page.setViewportSize(size)
  }
  let url = ''
  const counters = async () => {
    const [group] = (await broker.rest('GET', `${url}/groups?include_deadletter=true`)).groups
    return [group.available_messages, group.available_deadletters]
  }

  await step('creates a queue with dead letters and a first group', async () => {
    await click('Create queue')
    await dialog.getByLabel('Name', { exact: true }).fill(NAME)
    await dialog.getByLabel('Attempts').fill('2')
    await admin.inspect('create')
    await dialog.getByText('Locks and retries').click()
    await dialog.getByLabel('First back-off').fill('0')
    await submit('Create')
    await admin.sees('No messages yet')
    url = `/v2/{project}/queues/${(await broker.rest('GET', `/v2/{project}/queues?name=${NAME}`)).queues[0].id}`
  })

  await step('sends a message whose markup stays text and whose numbers keep their digits', async () => {
    await send(`{"id": ${LARGE_NUMBER}, "note": "${SCRIPT}"}`, async () => {
      await dialog.getByLabel('Labels').fill('urgent')
      await click('Add attribute')
      await dialog.getByLabel('Name of attribute 1').fill('source')
      await dialog.getByLabel('Value of attribute 1').fill(SCRIPT)
      await admin.inspect('send')
    })
    await admin.sees(LARGE_NUMBER)
    await admin.sees('<script>')
    assert.equal(await page.locator('main :is(script, img)').count(), 0)
    await admin.inspect('messages')
    assert.deepEqual(await counters(), [1, 0])
  })

  await step('shows who holds a received message', async () => {
    await tab('Receive')
    await click('Receive')
    await admin.sees(LARGE_NUMBER)
    await admin.inspect('receive')
    await tab('Jobs')
    await admin.sees('admin at 127.0.0.1')
    await admin.inspect('locks')
  })

  await step('fails it into the dead letters, and finds it there and in its fate', async () => {
    await tab('Receive')
    await click('Fail')
    await admin.sees('Attempt 1 of 2 failed')
    await receiveAnd('Fail', 'The message is now a dead letter')
    await page.getByRole('link', { name: 'Show dead letters' }).click()
    await admin.sees('Failed (1)')
    await admin.sees('<script>')
    await admin.inspect('dead-letters')
    await tab('Messages')
    await page.getByTitle('Open the message').click()
    await admin.sees('Cause: failed, on attempt 2.')
    await admin.inspect('fate')
    await page.getByRole('link', { name: 'Open the dead letter' }).click()
    await dialog.getByRole('button', { name: 'Retry in default' }).waitFor()
    await click('Close', dialog)
  })

  await step('redrives it, and acknowledges it on a new first attempt', async () => {
    await page.getByLabel('Select 0:0').check()
    await click('Retry 1 selected')
    await admin.sees('No dead letters in default')
    assert.deepEqual(await counters(), [1, 0])
    await tab('Receive')
    await receiveAnd('Acknowledge', 'The message is acknowledged')
    assert.deepEqual(await counters(), [0, 0])
  })

  await step('discards all dead letters after a confirmation by name', async () => {
    await send('plain text')
    await receiveAnd('Fail', 'Attempt 1 of 2 failed')
    await receiveAnd('Fail', 'Attempt 2 of 2 failed')
    await page.locator('.stats').getByRole('link', { name: 'Dead letters' }).click()
    await click('Discard all')
    await dialog.getByLabel('Type default to confirm').fill('default')
    await submit('Discard')
    assert.deepEqual(await counters(), [0, 0])
  })

  await step('shows a delayed message on the time line', async () => {
    await tab('Delayed')
    await send('tomorrow', () => dialog.getByLabel('Delay in seconds').fill('1500'))
    await admin.sees('When they are due')
    await admin.sees('"tomorrow"')
    const inAMonth = new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 16)
    await send('next month', () => dialog.getByLabel('Or due at').fill(inAMonth))
    await admin.sees('"next month"')
    await admin.inspect('delayed')
  })

  await step('creates a broadcast group, and resets a group after a preview', async () => {
    await tab('Groups')
    await click('Create group')
    await dialog.getByLabel('Name').fill('audit')
    await dialog.getByLabel('Broadcast').check()
    await submit('Create')
    await page.getByRole('cell', { name: 'Broadcast' }).waitFor()
    await admin.inspect('groups')
    await click('Actions for default')
    await page.getByRole('menuitem', { name: 'Reset position' }).click()
    await dialog.getByRole('table', { name: 'Preview' }).waitFor()
    await dialog.getByLabel('Type default to confirm').fill('default')
    await admin.inspect('reset')
    assert.deepEqual(await counters(), [0, 0])
    await submit('Reset')
    assert.deepEqual(await counters(), [3, 0])
  })

  await step('changes settings, policies and tags', async () => {
    await tab('Settings')
    await click('Edit settings')
    await dialog.getByLabel('Attempts').fill('5')
    await submit('Save')
    await admin.sees('After 5 attempts')
    await click('Add policy')
    await dialog.getByLabel('Users').fill('*')
    await dialog.getByLabel('Send', { exact: true }).check()
    await admin.inspect('policy')
    await submit('Save')
    const { policies } = await broker.rest('GET', `${url}/policies`)
    assert.deepEqual(policies, [{ effect: 'Allow', users: ['*'], actions: ['DMS:ProduceMessages'] }])
    await click('Add tag')
    await dialog.getByLabel('Key').fill('team')
    await dialog.getByLabel('Value').fill('billing')
    await submit('Add')
    await admin.sees('billing')
    await admin.inspect('settings')
    await tab('Connect')
    await admin.sees(`milena queues send ${NAME}`)
    await admin.inspect('connect')
  })

  await step("creates a FIFO queue by its name, with SQS's defaults", async () => {
    await admin.open('/queues?create=1')
    await dialog.getByLabel('Name', { exact: true }).fill('payments.fifo')
    await dialog.getByLabel('Use the defaults of SQS').check()
    await inspectBothWidths('create-fifo')
    await submit('Create')
    const [queue] = (await broker.rest('GET', '/v2/{project}/queues?name=payments.fifo')).queues
    assert.deepEqual([queue.queue_mode, queue.time_wait, queue.sqs_group], ['FIFO', 0, 'sqs'])
  })

  await step('edits the settings for jobs, and refuses a duration that is out of range', async () => {
    const { id } = await broker.rest('POST', '/v2/{project}/queues', { name: JOBS, queue_mode: 'FIFO' })
    await broker.rest('POST', `/v2/{project}/queues/${id}/groups`, { groups: [{ name: 'workers' }] })
    await admin.open(`/queues/${JOBS}/settings`)
    await click('Edit settings')
    await dialog.getByLabel('Keep dead letters').check()
    await dialog.getByLabel('Attempts').fill('2')
    await dialog.getByText('Locks and retries').click()
    await dialog.getByText('Messages and de-duplication').click()
    await dialog.getByLabel('Lock', { exact: true }).fill('13h')
    await admin.sees('From 0 to 12h')
    assert.ok(await dialog.getByRole('button', { name: 'Save' }).isDisabled())
    const values = { Lock: '10m', 'First back-off': '1h', Retention: '14d', 'De-duplication window': '1h' }
    for (const [label, text] of Object.entries(values)) await dialog.getByLabel(label, { exact: true }).fill(text)
    await inspectBothWidths('job-settings')
    await submit('Save')
    await admin.sees('1 h, times 2 up to 1 h')
    const queue = await broker.rest('GET', `/v2/{project}/queues/${id}`)
    assert.deepEqual([queue.ack_wait, queue.retention_seconds, queue.deduplication_window], [600, 1_209_600, 3600])
  })

  await step('sends with a key and a de-duplication id, renews a lock, and fails with a reason', async () => {
    const fill = async () => {
      await dialog.getByLabel('Key').fill('customer-12')
      await dialog.getByLabel('De-duplication id').fill('charge-7')
    }
    await tab('Receive')
    await send('charge', () => fill().then(() => inspectBothWidths('job-send')))
    await send('charge again', fill)
    await admin.sees('The message is a duplicate')
    await page.getByLabel('Lock for').selectOption('12 hours')
    await click('Receive')
    await admin.sees('customer-12')
    const renewal = page.waitForResponse(/\/ack$/)
    await click('Renew lock')
    assert.deepEqual(await (await renewal).json(), { success: 1, fail: 0 })
    await click('Release')
    await admin.sees('The message is available again, and has not used an attempt.')
    await click('Receive')
    await page.getByText('Delay and reason').click()
    await page.getByLabel('Retry after').fill('0')
    await inspectBothWidths('job-receive')
    await click('Fail')
    await admin.sees('Attempt 1 of 2 failed. The message can be received again.')
    await click('Receive')
    await page.getByText('Delay and reason').click()
    await page.getByLabel('Reason').fill('The card has expired')
    await click('Fail')
    await page.getByRole('link', { name: 'Show dead letters' }).click()
    await admin.sees('The card has expired')
    await inspectBothWidths('job-dead-letters')
  })

  await step('rejects a message, and counts one that the group has lost', async () => {
    await tab('Receive')
    await send('rejected')
    await receiveAnd('Reject', 'Attempt 1 of 2 was rejected. The message is now a dead letter.')
    await send('lost')
    const [{ kafka_topic: topic }] = (await broker.rest('GET', `/v2/{project}/queues?name=${JOBS}`)).queues
    await deleteRecords(broker.kafka, [{ topic, partition: 0, offset: -1n }])
    await tab('Groups')
    await admin.sees('never acknowledged')
    await inspectBothWidths('job-expired')
  })

  await step('shows a message that waits for its retry, purges the queue, and moves a message', async () => {
    await tab('Receive')
    await send('retried')
    await receiveAnd('Fail', 'can be received again after its delay')
    await tab('Jobs')
    await page.getByText('Locks and partitions').click()
    await page.getByRole('table', { name: 'Waiting for a retry' }).getByText('1 of 2').waitFor()
    await inspectBothWidths('job-locks')
    await tab('Settings')
    await click('Purge')
    await dialog.getByLabel(`Type ${JOBS} to confirm`).fill(JOBS)
    await submit('Purge')
    await tab('Messages')
    await admin.sees('No messages yet')
    await tab('Settings')
    await send('moved')
    await broker.rest('POST', '/v2/{project}/queues', { name: `${JOBS}-target`, queue_mode: 'FIFO' })
    await click('Move messages')
    await dialog.getByLabel('Target').selectOption(`${JOBS}-target`)
    await inspectBothWidths('job-move')
    await submit('Move')
    await admin.sees('Completed')
    await inspectBothWidths('job-definition')
    await admin.open(`/queues/${url.split('/').at(-1)}/connect`)
    await admin.sees(`milena queues send ${NAME}`)
    for (const name of [JOBS, `${JOBS}-target`, 'payments.fifo']) {
      const [{ id }] = (await broker.rest('GET', `/v2/{project}/queues?name=${name}`)).queues
      await broker.rest('DELETE', `/v2/{project}/queues/${id}`)
    }
  })

  await step('makes a queue fair, and shows its keys as text', async () => {
    const { id } = await broker.rest('POST', '/v2/{project}/queues', { name: 'queues-fair', groups: [{ name: 'a' }] })
    const keys = [...Array(5).fill('tenant-7'), SCRIPT, SCRIPT, 'k'.repeat(128), undefined]
    const messages = keys.map((key) => ({ body: 1, key }))
    await broker.rest('POST', `/v2/{project}/queues/${id}/messages`, { messages })
    await admin.open(`/queues/${id}/settings`)
    await click('Edit settings')
    await dialog.getByLabel('Fair between keys').check()
    await admin.inspect('fair-setting')
    await submit('Save')
    await tab('Keys')
    await admin.sees('<script>')
    const first = page.getByRole('table', { name: 'Keys with the largest backlog' }).locator('tbody tr').first()
    assert.deepEqual(await first.locator('td').allInnerTexts(), ['tenant-7', '5', '0'])
    assert.equal(await page.locator('main :is(script, img)').count(), 0)
    await inspectBothWidths('keys')
    await admin.open(`/queues/${url.split('/').at(-1)}/connect`)
    await broker.rest('DELETE', `/v2/{project}/queues/${id}`)
  })

  await step('turns priorities on, sends an urgent message, and counts it', async () => {
    const { id } = await broker.rest('POST', '/v2/{project}/queues', { name: 'queues-urgent', groups: [{ name: 'a' }] })
    await admin.open(`/queues/${id}/settings`)
    await click('Edit settings')
    await dialog.getByLabel('Priorities').check()
    await submit('Save')
    await page.getByText('9', { exact: true }).waitFor()
    await click('Send message')
    await dialog.getByLabel('Body').fill('"reset"')
    await dialog.getByLabel('Priority').selectOption('high')
    await submit('Send')
    await tab('Groups')
    await admin.sees('1 / 0 / 0')
    await inspectBothWidths('priorities')
    await admin.open(`/queues/${url.split('/').at(-1)}/connect`)
    await broker.rest('DELETE', `/v2/{project}/queues/${id}`)
  })

  await step('a read-only user sees counters, but no message and no control', async () => {
    await broker.createUser('queues-viewer', 'read-only', 'project')
    const viewer = await visit('queues-viewer', '/queues')
    const controls = viewer.page
      .locator('main')
      .getByRole('button', { name: /create|send|add|edit|delete|retry|pause|purge|move /i })
    await viewer.sees(NAME)
    await viewer.inspect('list')
    assert.equal(await controls.count(), 0)
    const texts = {
      '': 'Broadcast',
      '/dead-letters': 'No dead letters',
      '/settings': 'billing',
      '/messages': 'role user',
      '/keys': 'role user',
    }
    for (const [path, text] of Object.entries(texts)) {
      await viewer.open(`/queues/${NAME}${path}`)
      await viewer.sees(text)
      assert.equal(await controls.count(), 0, path)
    }
    await viewer.page.close()
  })

  await step('a policy that denies its author everything can be removed again', async () => {
    admin.expectStatus(403)
    await broker.rest('PUT', `${url}/policies`, {
      policies: [{ effect: 'Deny', users: ['admin'], actions: ['DMS:*'] }],
    })
    await admin.sees('Access denied')
    await click('Remove policy 1')
    await dialog.getByLabel('Type admin to confirm').fill('admin')
    await submit('Remove')
    await admin.sees('Backlog')
  })

  await step('deletes the queue only after its name is typed', async () => {
    // A poll can arrive between the deletion and its response.
    admin.expectStatus(404, 503)
    await tab('Settings')
    await click('Delete queue')
    assert.ok(await dialog.getByRole('button', { name: 'Delete' }).isDisabled())
    await dialog.getByLabel(`Type ${NAME} to confirm`).fill(NAME)
    await submit('Delete')
    assert.equal((await broker.rest('GET', `/v2/{project}/queues?name=${NAME}`)).total, 0)
  })
}
