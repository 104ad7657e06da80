// Records of about the broker's default size limit, made of small values, within the heap of the real worker.

import t from 'tap'
import { SchemaWorker } from '../../client/registry/schema-worker.ts'
import { realHost } from '../../host/real/host.ts'
import { bytes, parser, refusal } from './support.ts'

// The worker's deadline is left out, so that a busy machine cannot fail the test.
const worker = new SchemaWorker({ ...realHost({ logLevel: 'error' }), timers: { after: () => ({ cancel() {} }) } })
t.teardown(() => worker.close())

const avro = (items) => ({
  type: 'AVRO',
  text: JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'a', type: { type: 'array', items } }] }),
})
const protobuf = (type) => ({
  type: 'PROTOBUF',
  text: `syntax = "proto3"; message M { repeated ${type} a = 1; } message P { int32 x = 1; int32 y = 2; }`,
})
const jsonSchema = (items) => ({ type: 'JSON', text: JSON.stringify({ properties: { a: { items } } }) })
const reading = { type: 'record', name: 'P', fields: [{ name: 'temperature_in_celsius', type: ['null', 'int'] }] }

for (const [schema, item, size] of [
  [avro('float'), '0.33333334', 4],
  [avro(reading), '{"temperature_in_celsius":1}', 2],
  [protobuf('bool'), 'true', 1],
  [protobuf('P'), '{"x":1,"y":2}', 6],
  [jsonSchema({ oneOf: [{ type: 'null' }, { type: 'string', pattern: '^(?!x).{1,255}$' }] }), '"abcde"', 8],
]) {
  await t.test(`${schema.type}: a megabyte of ${item} is encoded and decoded`, async (t) => {
    const text = `{"a":[${Array(Math.ceil(1e6 / size)).fill(item)}]}`
    const body = await worker.run({ kind: 'encode', schema, text })
    t.ok(body.length > 1e6)
    t.ok((await worker.run({ kind: 'decode', schema, body })) === text)
  })
}

await t.test('padding a record buys steps, but no memory', async (t) => {
  const schema = await parser('AVRO')({ type: 'array', items: 'null' })
  t.match(await refusal(() => schema.decode(Buffer.concat([bytes('808080808020')], 1e6))), /^limit: .* values/)
})

await t.test('a caller can limit the text that leaves the worker', async (t) => {
  const task = { kind: 'decode', schema: avro('null'), body: bytes('7e00'), maxLength: 100 }
  await t.rejects(worker.run(task), { reason: 'limit' })
})
