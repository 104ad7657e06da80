// Users, projects, credentials, ACLs and quotas, and a refusal on its way through the audit trail.

import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { deleteRecords } from '../../../client/admin/offsets.ts'
import { listQuotas } from '../../../client/admin/quotas.ts'
import { listScramUsers } from '../../../client/admin/scram.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { eventually } from '../../harness/until.ts'
import { USER_PASSWORD } from '../broker.ts'
import type { Flow } from '../flow.ts'

/** The harness reports the error if a page ever runs it. */
const SCRIPT = '<script>throw 1</script>'
const FORMULA = '=<script>a()</script>'

export const flow: Flow = async ({ broker, visit, step }) => {
  const admin = await visit('admin', '/projects')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text)
  const submit = async () => {
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'detached' })
  }
  const confirm = async (name: string) => {
    assert.ok(await dialog.locator('[type=submit]').isDisabled())
    await fill(`Type ${name} to confirm`, name)
    await submit()
  }
  const remove = async (name: string, item: string) => {
    await click(`Actions for ${name}`)
    await page.getByRole('menuitem', { name: item }).click()
    await confirm(name)
  }

  await step('a project is created with markup in its description, and deleted by name', async () => {
    await click('Create project')
    await fill('Name', 'security-team')
    await fill('Description', SCRIPT)
    await submit()
    await admin.sees(SCRIPT)
    await admin.inspect('projects')
    await remove('security-team', 'Delete')
    await admin.sees('Deleted the project security-team')
  })

  await step('a user is created with a role on the domain', async () => {
    await admin.open('/users')
    await click('Create user')
    await fill('Name', 'security-ada')
    await fill('Description', SCRIPT)
    await fill('Password', USER_PASSWORD)
    await dialog.getByLabel('Applies to').selectOption('default')
    await admin.inspect('create-user')
    await submit()
    await page.getByRole('row', { name: 'The whole cluster read-only' }).waitFor()
    await admin.inspect('user')
    await admin.open('/users')
    await admin.sees(SCRIPT)
    await admin.inspect('users')
  })

  await step('a user is linked to the Kafka login of its name, and separated again', async () => {
    await admin.open('/users')
    await page.getByRole('link', { name: 'security-ada' }).click()
    await admin.sees('RestUser:security-ada')
    await click('Link Kafka login')
    await admin.inspect('link')
    await submit()
    await admin.sees('Linked to security-ada')
    await click('Unlink Kafka login')
    await submit()
    await admin.sees('Not linked')
  })

  await step('a SCRAM user and a quota are set and removed', async () => {
    await admin.open('/scram-users')
    await click('Create SCRAM user')
    await fill('Name', SCRIPT)
    await fill('Password', USER_PASSWORD)
    await submit()
    await page.getByRole('row', { name: SCRIPT }).getByText('SCRAM-SHA-512').waitFor()
    await admin.inspect('scram')
    await remove(SCRIPT, 'Delete')
    assert.deepEqual(await listScramUsers(broker.kafka, [SCRIPT]), [])
    await admin.open('/quotas')
    await click('Set quota')
    await fill('User', 'security-ada')
    await fill('Produce, bytes per second', '1048576')
    await submit()
    await admin.sees('Produce 1 MiB/s')
    await admin.inspect('quotas')
    await remove('user security-ada', 'Remove')
    assert.ok(!(await listQuotas(broker.kafka)).some(({ entity }) => entity.user === 'security-ada'))
  })

  const ada = await visit('security-ada', '/access-keys')
  await step('a read-only user manages the own access keys, and sees the secret once', async () => {
    await ada.page.getByRole('button', { name: 'Create access key' }).click()
    await ada.page.getByLabel('Description').fill(SCRIPT)
    await ada.page.keyboard.press('Enter')
    await ada.sees('It is not shown again')
    const secret = await ada.page.locator('pre').last().innerText()
    assert.match(secret, /^\w{40}$/)
    await ada.inspect('secret')
    await ada.page.getByRole('button', { name: 'I have saved it' }).click()
    await ada.page.getByRole('dialog').waitFor({ state: 'detached' })
    await ada.sees(SCRIPT)
    assert.ok(!(await ada.page.content()).includes(secret))
  })

  const deny = 'deny User:security-ada from * to describe literal cluster kafka-cluster'
  await step('a refused user is told the deciding ACL', async () => {
    await admin.open('/acls?search=security-ada&permission=deny')
    await click('Create ACLs')
    await fill('Principal', 'security-ada')
    await dialog.getByLabel('Permission').selectOption('deny')
    await admin.inspect('create-acl')
    await dialog.getByLabel('Resource type').selectOption('cluster')
    await dialog.getByLabel('describe', { exact: true }).check()
    await submit()
    await admin.sees('User:security-ada')
    await admin.inspect('acls')
    ada.expectStatus(403)
    await ada.open('/brokers')
    await ada.sees(deny)
    await ada.page.close()
  })

  /** Records reach the topic a moment after their event. */
  const recorded = async (query: string) => {
    for (let round = 0; round < 600; round++) {
      if ((await broker.rest('GET', `/milena/v1/audit/events?${query}`)).events.length > 0) return
      await broker.kafka.sleep(100)
    }
    assert.fail(`no audit event matches ${query}`)
  }

  await step('the audit trail leads from the refusal to its ACL, which is then deleted', async () => {
    await recorded('user=security-ada&outcome=denied')
    await admin.open('/audit?user=security-ada')
    await page.getByLabel('Outcome').selectOption('denied')
    await page.getByRole('row', { name: 'createAccessKey' }).waitFor({ state: 'detached' })
    await page.getByRole('button', { name: 'Details of' }).first().click()
    await admin.sees('Refused by this ACL')
    await admin.inspect('denial')
    await page.getByRole('link', { name: 'Why?' }).first().click()
    await admin.sees('deny User:security-ada from any host to describe on the cluster')
    await admin.inspect('why')
    await page.getByRole('link', { name: 'Show in the list' }).click()
    await click('Delete deny User:security-ada describe kafka-cluster')
    await confirm('User:security-ada')
    await admin.sees('Nothing matches')
  })

  await step('repeated purges take one row of the trail, and can be shown one by one', async () => {
    const topic = 'security-counts-repartition'
    await createTopic(broker.kafka, { name: topic, partitions: 1 })
    for (let count = 0; count < 60; count++) await deleteRecords(broker.kafka, [{ topic, partition: 0, offset: 0n }])
    const purges = `/milena/v1/audit/events?operation=DeleteRecords&resource=${topic}&outcome=success&limit=100`
    await eventually('the purges', async () => (await broker.rest('GET', purges)).events.length === 60, { pollMs: 200 })
    await admin.open(`/audit?resource=${topic}`)
    await page.getByRole('row', { name: 'CreateTopics' }).waitFor()
    await page.getByRole('row', { name: '×60' }).getByRole('button', { name: 'Details of' }).click()
    await admin.inspect('repetitions')
    await page.getByRole('link', { name: 'Show each' }).click()
    await page.getByRole('row', { name: 'DeleteRecords' }).nth(49).waitFor()
  })

  await step("a failed login's name stays text in the trail and in its export", async () => {
    const identity = { methods: ['password'], password: { user: { name: FORMULA, password: 'wrong' } } }
    await assert.rejects(broker.rest('POST', '/v3/auth/tokens', { auth: { identity } }), /401/)
    await recorded(`user=${encodeURIComponent(FORMULA)}`)
    await admin.open('/audit')
    await admin.sees(FORMULA)
    await admin.inspect('audit')
    await click('Export')
    const [download] = await Promise.all([page.waitForEvent('download'), click('Save as CSV')])
    assert.ok((await readFile(await download.path(), 'utf8')).includes(`,"'${FORMULA}",`))
  })
}
