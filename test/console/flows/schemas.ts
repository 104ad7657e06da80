// The schema registry's subjects: creating one, adding versions after a check, comparing them, and deleting.

import assert from 'node:assert/strict'
import type { Flow } from '../flow.ts'

const REGISTRY = '/milena/v1/registry'
const SUBJECT = 'schemas/shop.orders-value'

const record = (name: string, fields: object[]) =>
  JSON.stringify({ type: 'record', name, namespace: 'com.example.shop', fields })
const MONEY = record('Money', [
  { name: 'cents', type: 'long' },
  { name: 'currency', type: 'string' },
])
const FIELDS = [
  { name: 'id', type: { type: 'string', logicalType: 'uuid' } },
  { name: 'customer', type: 'string', doc: 'The account that has placed the order' },
  { name: 'total', type: 'com.example.shop.Money' },
  { name: 'quantity', type: 'int' },
]
const order = (coupon: object) =>
  record('Order', [...FIELDS.with(3, { name: 'quantity', type: 'long' }), { name: 'coupon', ...coupon }])

export const flow: Flow = async ({ broker, visit, step }) => {
  for (const [subject, schemaType, schema] of [
    ['schemas.money', 'AVRO', MONEY],
    ['schemas.payments-value', 'PROTOBUF', 'syntax = "proto3"; message Payment { string order_id = 1; }'],
    ['schemas.clicks-value', 'JSON', '{"type":"object","properties":{"url":{"type":"string"}}}'],
  ]) {
    await broker.rest('POST', `${REGISTRY}/subjects/${subject}/versions`, { schemaType, schema })
  }
  const admin = await visit('admin', '/schemas?search=schemas')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
  const link = (name: string | RegExp) => page.getByRole('main').getByRole('link', { name }).first().click()
  const fillSchema = (text: string) => dialog.getByLabel('Schema', { exact: true }).fill(text)
  // A subject that is new, or has no level of its own, is not found.
  admin.expectStatus(404, 422)

  await step('a subject is created once its schema is valid', async () => {
    await admin.sees('JSON Schema')
    await admin.inspect('list')
    await click('Create subject')
    await dialog.getByLabel('Subject').fill(SUBJECT)
    await fillSchema(record('Order', FIELDS))
    await click('Check')
    await dialog.getByRole('alert').getByText('com.example.shop.Money').waitFor()
    await dialog.getByText('References').click()
    await click('Add reference')
    await dialog.getByLabel('Name of reference 1').fill('com.example.shop.Money')
    await dialog.getByLabel('Value of reference 1').fill('schemas.money:1')
    await click('Check')
    await click('Register')
    await admin.sees('BACKWARD (default)')
    await link('schemas.money, version 1')
    await admin.sees('Used by')
    await link(`${SUBJECT}, version 1`)
    await admin.sees('as com.example.shop.Money')
    await admin.inspect('schema')
  })

  await step('an incompatible version is explained, and a compatible one is saved and compared', async () => {
    await click('Add version')
    await fillSchema(order({ type: 'string' }))
    await click('Check')
    await dialog.getByRole('alert').getByText('coupon').waitFor()
    await admin.inspect('incompatible')
    await fillSchema(order({ type: ['null', 'string'], default: null }))
    await click('Check')
    await click('Register')
    await link(/^Versions 2$/)
    await link('Since version 1')
    await admin.sees('Lines added: 2')
    assert.deepEqual(await page.locator('.difference del').allTextContents(), [
      '    {"name": "quantity", "type": "int"}',
    ])
    await admin.inspect('compare')
  })

  await step('the level is changed, and a version and the subject are deleted', async () => {
    const confirm = async (label: string) => {
      await dialog.getByLabel(`Type ${SUBJECT} to confirm`).fill(SUBJECT)
      await click(label)
      await dialog.waitFor({ state: 'detached' })
    }
    await click('More actions')
    await page.getByRole('menu').getByText('Change compatibility').click()
    await dialog.getByLabel('Level').selectOption('FULL')
    await click('Save')
    await admin.sees('Saved the compatibility level')
    const config = await broker.rest('GET', `${REGISTRY}/config/${encodeURIComponent(SUBJECT)}`)
    assert.equal(config.compatibilityLevel, 'FULL')
    await link(/^Versions 2$/)
    await click('Delete version 1')
    await confirm('Delete')
    await link(/^Versions 1$/)
    await click('More actions')
    await page.getByRole('menu').getByText('Delete subject').click()
    await confirm('Delete')
    await admin.open('/schemas?state=deleted')
    await click(`Delete ${SUBJECT} permanently`)
    await confirm('Delete permanently')
    assert.deepEqual(await broker.rest('GET', `${REGISTRY}/subjects?deleted=true&subjectPrefix=schemas/`), [])
  })
}
