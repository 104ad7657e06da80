// The list of clients.

import assert from 'node:assert/strict'
import { realHost } from '../../../host/real/host.ts'
import { WireClient } from '../../harness/wire-client.ts'
import type { Flow } from '../flow.ts'

const MARKUP = 'clients-<img src=x>'

export const flow: Flow = async ({ broker, visit, step }) => {
  const address = { host: '127.0.0.1', port: Number(broker.bootstrap.split(':')[1]) }
  const connect = async (clientId: string) => new WireClient(await realHost().network.connect(address), clientId)
  const [current, old] = [await connect(`clients-${'long'.repeat(100)}`), await connect(MARKUP)]
  try {
    await current.send('ApiVersions', 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.6.0' })
    await old.send('ListOffsets', 0, { replicaId: -1, topics: [] })
    old.write(Uint8Array.of(127, 0, 0, 0))
    await broker.createUser('clients-reader', 'read-only', 'domain')
    const reader = await visit('clients-reader', '/clients')
    const { page } = reader

    await step('shows software, old versions and refusals, and a client id as text', async () => {
      await reader.sees('librdkafka 2.6.0')
      await page.getByText(MARKUP).click()
      await reader.sees('ListOffsets v0')
      await reader.sees('socket.request.max.bytes')
      assert.equal(await page.locator('table img').count(), 0)
      await reader.inspect('list')
      await reader.atEachWidth('list', async () => {
        assert.match(await page.locator('td.first', { hasText: 'librdkafka' }).innerText(), /…\nlibrdkafka/)
      })
    })
    await step('begins with the busiest client, and sorts by a column', async () => {
      for (let count = 0; count < 200; count++) await current.send('ListGroups', 0, {})
      await page.getByLabel('Search clients').fill('clients-')
      const first = page.locator('tbody tr').first()
      await first.filter({ hasText: /librdkafka 2.6.0.*KiB\/s/ }).waitFor()
      await page.getByRole('button', { name: 'Client', exact: true }).click()
      await first.filter({ hasText: MARKUP }).waitFor()
    })
    await step('filters and searches', async () => {
      await page.getByLabel('Show', { exact: true }).selectOption('refused')
      await page.getByText('librdkafka 2.6.0').waitFor({ state: 'detached' })
      await reader.sees(MARKUP)
      await page.getByLabel('Search clients').fill('nobody')
      await reader.sees('Nothing matches')
    })
  } finally {
    for (const client of [current, old]) client.close()
  }
}
