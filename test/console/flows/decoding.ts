// Reading and sending messages by their schemas, and in the formats that need none.

import assert from 'node:assert/strict'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import type { Flow } from '../flow.ts'
import { createOrders } from '../orders.ts'

const ORDERS = 'decoding-orders'
const COUNTS = 'decoding-counts'
const UNKNOWN_SCHEMA = Buffer.from('007fffffff02', 'hex')

export const flow: Flow = async ({ broker, visit, step }) => {
  const { kafka } = broker
  await createOrders(broker, ORDERS, 5)
  await createTopic(kafka, { name: COUNTS, partitions: 1 })
  const counts = ['32', '07'].map((last, index) => ({
    key: Buffer.from(`{"tenant":"northwind-traders","page":"/shop/${index}","window":"PT5M","version":1}`),
    value: Buffer.from(last.padStart(16, '0'), 'hex'),
  }))
  await produceRecords(kafka, COUNTS, counts)

  const admin = await visit('admin', `/topics/${ORDERS}`)
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const rows = page.getByRole('table', { name: 'Messages' }).locator('tbody tr')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const seesFirst = (text: string | RegExp) => rows.first().getByText(text).first().waitFor()

  await step('Avro is decoded, and a filter finds a decoded field', async () => {
    await admin.open(`/topics/${ORDERS}/messages?json_path=customer.name&json_value=Grace Hopper`)
    await admin.sees('1 message · searched 5 of 5 offsets')
    await rows.getByRole('link').click()
    await admin.sees(/Avro · id \d+/)
    await admin.sees(/"name": "Grace Hopper"/)
  })

  await step('an edited message is encoded by the schema, or says what does not fit', async () => {
    await click('Edit and resend')
    const value = dialog.getByLabel('Value', { exact: true })
    const text = await value.inputValue()
    await value.fill(text.replace('"Grace Hopper"', '7'))
    admin.expectStatus(400)
    await click('Send')
    await admin.sees(/the value does not fit version 1 of decoding-orders-value: .*customer\.name/)
    await admin.inspect('send')
    await value.fill(text.replace('"id": 48211', '"id": 7'))
    await click('Send')
    await admin.sees('2 messages · searched 6 of 6 offsets')
  })

  await step('a record that cannot be decoded says why', async () => {
    await produceRecords(kafka, ORDERS, [{ value: UNKNOWN_SCHEMA }])
    await admin.open(`/topics/${ORDERS}/messages`)
    await admin.sees(/1 value cannot be decoded\. The value names schema 2147483647, but the registry has no such/)
    await admin.inspect('orders')
  })

  await step('a count is hex until a format is chosen, which is remembered and used for sending', async () => {
    await admin.open(`/topics/${COUNTS}`)
    await admin.sees('00 00 00 00 00 00 00 32')
    await seesFirst(/….*\/shop\/1/)
    await click('Show as Int64')
    await admin.sees(/^50$/)
    await page.reload()
    await admin.sees(/^50$/)
    await click('Send message')
    await dialog.getByLabel('Value', { exact: true }).fill('-2')
    await click('Send')
    await seesFirst(/^-2$/)
    const stored = await Array.fromAsync(readRecords(kafka, COUNTS))
    assert.equal(Buffer.from(stored.at(-1)!.value!).toString('hex'), 'fffffffffffffffe')
  })

  await step("Connect's envelope shows its payload first, and Spring's headers are numbers", async () => {
    const fields = Array.from({ length: 100 }, (_, n) => ({ type: 'string', optional: true, field: `column_${n}` }))
    const envelope = (count: number, payload: object) =>
      Buffer.from(JSON.stringify({ schema: { type: 'struct', fields: fields.slice(0, count) }, payload }))
    const headers = Object.entries({ partition: '00000002', offset: '0000000000003039', timestamp: '0000018f85e2e1c0' })
    const changes = ['Ada', 'Grace', 'Edsger'].map((name, id) => ({
      key: envelope(1, { id }),
      value: envelope(100, { before: null, after: { id, name }, op: 'c' }),
      headers: headers.map(([part, hex]) => ({ key: `kafka_dlt-original-${part}`, value: Buffer.from(hex, 'hex') })),
    }))
    await createTopic(kafka, { name: 'decoding-changes', partitions: 1 })
    await produceRecords(kafka, 'decoding-changes', changes)
    await admin.open('/topics/decoding-changes/messages')
    await seesFirst(/^\{"id":2\}$/)
    await seesFirst(/^\{"before":null.*"Edsger"\},"op":"c"\}$/)
    await admin.inspect('envelopes')
    await rows.first().getByRole('link').click()
    await dialog.getByRole('row', { name: 'kafka_dlt-original-offset 12345' }).waitFor()
    assert.doesNotMatch(await dialog.innerText(), /column_0/)
    await admin.inspect('envelope')
  })
}
