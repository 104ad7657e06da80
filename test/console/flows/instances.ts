// Instances: a creation that fails, then one from its order to its deletion, and what a read-only user sees of it.

import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { eventually } from '../../harness/until.ts'
import type { Flow } from '../flow.ts'

const NAME = 'instances-shop'
const PASSWORD = 'Some-secret-1'

export const flow: Flow = async ({ broker, visit, step }) => {
  const admin = await visit('admin', '/instances')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string, within = page.locator('body')) =>
    within.getByRole('button', { name, exact: true }).click()
  const fill = (label: string, text: string) => dialog.getByLabel(label, { exact: true }).fill(text)
  const tab = (name: string) => page.getByLabel('Views of the instance').getByRole('link', { name }).click()
  const submit = async (name: string) => {
    await click(name, dialog)
    await dialog.waitFor({ state: 'detached' })
  }
  const remove = async (button: string, name: string) => {
    await click(button)
    assert.ok(await dialog.getByRole('button', { name: 'Delete' }).isDisabled())
    await dialog.getByLabel('to confirm').fill(name)
    await submit('Delete')
  }
  const removeInstance = async (name: string) => {
    // A poll of the instance's page may be in flight.
    admin.expectStatus(404)
    await remove('Delete', name)
    await admin.sees('No instances yet')
  }
  const shown = async () => (await broker.rest('GET', `/v2/{project}/instances?name=${NAME}`)).instances[0]

  await step('shows why a creation has failed', async () => {
    writeFileSync(broker.instancesPath, 'a file in place of the directory')
    await click('Create instance')
    await fill('Name', 'instances-broken')
    await dialog.getByLabel('Security').selectOption('PLAINTEXT')
    admin.expectStatus(400)
    await dialog.locator('[type=submit]').click()
    await admin.sees('This service requires logins')
    await dialog.getByLabel('Security').selectOption('SASL_PLAINTEXT')
    await fill('Password', PASSWORD)
    await submit('Create')
    await admin.sees('The instance could not be created')
    await admin.sees((await broker.rest('GET', '/v2/{project}/instances')).instances[0].status_reason)
    await admin.inspect('failed')
    rmSync(broker.instancesPath)
    await removeInstance('instances-broken')
  })

  const keyAction = async (alias: string, action: string) => {
    await click(`Actions for ${alias}`)
    await page.getByRole('menuitem', { name: action }).click()
  }
  await step('creates keys, and takes one through its states', async () => {
    await admin.open('/keys')
    for (const alias of ['shop-disks', 'spare']) {
      await click('Create key')
      await fill('Alias', alias)
      await fill('Description', 'Orders and payments')
      await submit('Create')
    }
    const spare = page.getByRole('row', { name: 'spare' })
    await keyAction('spare', 'Delete')
    await dialog.getByLabel('to confirm').fill('spare')
    await submit('Schedule deletion')
    await spare.getByText('To be deleted on').waitFor()
    await keyAction('spare', 'Cancel the deletion')
    await spare.getByText('Disabled').waitFor()
    await keyAction('spare', 'Enable')
    await spare.getByText('Enabled').waitFor()
    await keyAction('spare', 'Disable')
    await submit('Disable')
    await spare.getByText('Disabled').waitFor()
    await admin.open('/instances')
  })

  await step('creates an instance under a key, and shows its address and its certificate', async () => {
    await click('Create instance')
    for (const [label, text] of Object.entries({ Name: NAME, Bandwidth: '5', Storage: '2', Password: PASSWORD })) {
      await fill(label, text)
    }
    const key = dialog.getByLabel('Encryption on disk')
    await key.selectOption({ label: 'With the key shop-disks' })
    assert.doesNotMatch(await key.innerText(), /spare/)
    await admin.inspect('create')
    await submit('Create')
    await page.getByRole('button', { name: 'Copy the bootstrap servers' }).waitFor()
    await admin.sees(`bootstrap.servers=${(await shown()).kafka_private_connect_address}`)
    await admin.inspect('connect')
    const [saved] = await Promise.all([page.waitForEvent('download'), click('Download')])
    assert.match(readFileSync(await saved.path(), 'utf8'), /^-----BEGIN CERTIFICATE-----/)
  })

  await step('creates and deletes topics and users', async () => {
    await tab('Topics')
    for (const name of ['orders', 'spare']) {
      await click('Create topic')
      await fill('Name', name)
      await submit('Create')
    }
    await remove('Delete spare', 'spare')
    await page.getByRole('cell', { name: 'spare', exact: true }).waitFor({ state: 'detached' })
    await admin.inspect('topics')
    await tab('Users')
    await click('Create user')
    await fill('User', 'billing')
    await fill('Password', PASSWORD)
    await submit('Create')
    await page.getByRole('button', { name: 'Delete billing' }).waitFor()
    await admin.inspect('users')
    await remove('Delete billing', 'billing')
    await page.getByRole('button', { name: 'Delete billing' }).waitFor({ state: 'detached' })
  })

  await step('compares the usage with the order, and charts it', async () => {
    const { instance_id: id } = await shown()
    const message = { topic: 'orders', body: 'x'.repeat(50_000) }
    await broker.rest('POST', `/v2/{project}/instances/${id}/messages/action?action_id=send`, message)
    const series = `namespace=SYS.DMS&metric_name=instance_data_size&dim.0=kafka_instance_id,${id}`
    const data = `/V1.0/{project}/metric-data?${series}&from=0&to=${Number.MAX_SAFE_INTEGER}&period=1&filter=max`
    const hasSamples = async () => (await broker.rest('GET', data)).datapoints.slice(1).at(-1)?.max > 50_000
    await eventually('two samples', hasSamples, { pollMs: 200 })
    await tab('Usage')
    await admin.sees('of 5 MiB/s')
    await admin.sees('of 2 GiB')
    await page.locator('.stat', { hasText: 'Partitions' }).getByText('3', { exact: true }).waitFor()
    await page.getByRole('figure', { name: 'Storage' }).getByText(/KiB/).waitFor()
    await admin.inspect('usage')
  })

  await step('sends and searches messages, and shows, resets and deletes a group', async () => {
    await tab('Messages')
    for (const value of ['{"order":17,"state":"paid"}', '{"order":18,"state":"open"}']) {
      await click('Send message')
      await fill('Value', value)
      await fill('Key', 'customer-4')
      await submit('Send')
    }
    await admin.sees('"open"')
    await admin.inspect('messages')
    await page.getByLabel('Search messages').fill('paid')
    await page.keyboard.press('Enter')
    await page.getByText('"open"').waitFor({ state: 'detached' })
    await page.getByRole('link', { name: /paid/ }).click()
    await dialog.getByText('customer-4').first().waitFor()
    await submit('Close')

    const url = `/v2/{project}/instances/${(await shown()).instance_id}`
    await assert.rejects(broker.rest('POST', `${url}/topics/__consumer_offsets/messages/search`, {}), /: 404 /)
    assert.equal((await broker.rest('POST', `${url}/topics/orders/messages/export`, {})).count, 3)
    await broker.rest('POST', `${url}/group`, { group_name: 'billing' })
    await broker.rest('PUT', `${url}/groups/billing/reset-message-offset`, { topic: 'orders', message_offset: 0 })
    await tab('Groups')
    await page.getByRole('row', { name: 'billing' }).getByText('3', { exact: true }).waitFor()
    await admin.inspect('groups')
    await page.getByRole('link', { name: 'billing' }).click()
    const lag = page.locator('.stat', { hasText: 'Lag' })
    await lag.getByText('3', { exact: true }).waitFor()
    await admin.inspect('group')
    await click('Reset offsets')
    await dialog.getByLabel('Move to').selectOption('latest')
    await dialog.getByLabel('to confirm').fill('billing')
    await submit('Reset')
    await lag.getByText('0', { exact: true }).waitFor()
    // A poll of the group may be in flight.
    admin.expectStatus(404)
    await remove('Delete group', 'billing')
    await admin.sees('No groups yet')
  })

  await step('the list of keys names the instance', async () => {
    await admin.open('/keys')
    const link = page.getByRole('row', { name: 'shop-disks' }).getByRole('link', { name: NAME })
    await link.waitFor()
    await admin.inspect('keys')
    await link.click()
  })

  await step('offers a read-only user no change', async () => {
    await broker.createUser('instances-rita', 'read-only', 'project')
    const rita = await visit('instances-rita', '/instances')
    const buttons = rita.page.locator('main').getByRole('button', { name: /^(Create|Delete|Restart)/ })
    await rita.sees(NAME)
    await rita.inspect('list')
    assert.equal(await buttons.count(), 0)
    for (const [name, text] of Object.entries({ topics: 'orders', users: 'Super user' })) {
      await rita.open(`/instances/${NAME}/${name}`)
      await rita.sees(text)
      assert.equal(await buttons.count(), 0)
    }
    assert.equal(await rita.page.getByRole('link', { name: 'Messages', exact: true }).count(), 0)
    await rita.open('/keys')
    await rita.sees('shop-disks')
    assert.equal(
      await rita.page
        .locator('main')
        .getByRole('button', { name: /^(Create key|Actions)/ })
        .count(),
      0,
    )
    await rita.page.close()
  })

  await step('restarts the instance, and deletes it', async () => {
    await tab('Connect')
    await click('Restart')
    await submit('Restart')
    const tasks = `/v2/{project}/instances/${(await shown()).instance_id}/tasks`
    await eventually(
      'the restart',
      async () => /restartInstance.*SUCCESS/.test(JSON.stringify(await broker.rest('GET', tasks))),
      { pollMs: 200 },
    )
    await removeInstance(NAME)
    await admin.open('/audit?operation=deleteDMSInstanceTask')
    await admin.sees(`kafka ${NAME}`)
  })
}
