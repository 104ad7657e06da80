// @kafkajs/confluent-schema-registry: kafkajs.mjs REGISTRY_URL OTHER_NODE'S_URL

import assert from 'node:assert/strict'
import { SchemaRegistry } from '@kafkajs/confluent-schema-registry'
import { check } from './checks.mjs'

const auth = { username: 'app', password: 'app-secret' }
const [writer, reader] = process.argv.slice(2).map((host) => new SchemaRegistry({ host, auth }))

const SCHEMAS = {
  AVRO: JSON.stringify({ type: 'record', name: 'User', namespace: 'js', fields: [{ name: 'name', type: 'string' }] }),
  JSON: JSON.stringify({ type: 'object', properties: { name: { type: 'string' } } }),
  PROTOBUF: 'syntax = "proto3"; package js; message User { string name = 1; }',
}

for (const [type, schema] of Object.entries(SCHEMAS)) {
  await check(`${type}: is registered, found, and decoded through another node`, async () => {
    const subject = `js-${type}-value`
    const { id } = await writer.register({ type, schema }, { subject })
    assert.deepEqual({ ...(await reader.decode(await writer.encode(id, { name: 'Ada' }))) }, { name: 'Ada' })
    assert.equal(await reader.getLatestSchemaId(subject), id)
    assert.equal(await reader.getRegistryIdBySchema(subject, { type, schema }), id)
    assert.deepEqual(await reader.register({ type, schema }, { subject }), { id })
  })
}

await check('an incompatible schema is refused', async () => {
  const schema = SCHEMAS.AVRO.replace('"string"', '"int"')
  await assert.rejects(writer.register({ type: 'AVRO', schema }, { subject: 'js-AVRO-value' }), { status: 409 })
})
