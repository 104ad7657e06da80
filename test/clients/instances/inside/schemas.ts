// Schema validation in an instance, which serves no registry but can hold the topic of its owner's registry.

import assert from 'node:assert/strict'
import { frame } from '../../../../schemas/framing.ts'
import type { Report } from '../../harness.ts'
import { connected, consume, createTopic, produce, producerOf } from '../kafka.ts'
import type { Fixture } from './fixture.ts'

const VALIDATED = { configEntries: [{ name: 'milena.value.content.validation', value: 'true' }] }

export async function checkSchemas(report: Report, it: Fixture): Promise<void> {
  const kafka = it.kafka()

  await report.check('schema validation is refused without a registry', async () => {
    const isInvalid = (error) => error.errors[0].type === 'INVALID_CONFIG'
    await assert.rejects(createTopic(kafka, 'validated', 1, VALIDATED), isInvalid)
  })

  await report.check("records are validated with the schemas in the instance's own topic", async () => {
    const place = { subject: 'validated-value', version: 1 }
    const key = JSON.stringify({ keytype: 'SCHEMA', ...place, magic: 1 })
    const value = JSON.stringify({ ...place, id: 1, deleted: false, schema: '"int"' })
    await createTopic(kafka, '_schemas', 1, { configEntries: [{ name: 'cleanup.policy', value: 'compact' }] })
    await connected(producerOf(kafka), (producer) => producer.send({ topic: '_schemas', messages: [{ key, value }] }))
    await createTopic(kafka, 'validated', 1, VALIDATED)
    const good = frame(1, Buffer.of(2))
    await produce(kafka, 'validated', [good])
    for (const bad of ['plain', frame(1, Buffer.of(128))]) {
      await assert.rejects(produce(kafka, 'validated', [bad]), { type: 'INVALID_RECORD' })
    }
    assert.deepEqual(await consume(kafka, 'validated'), [String(good)])
  })
}
