// The formats of keys and values in milena produce and milena consume, with and without a schema registry.

import assert from 'node:assert/strict'
import { Broker } from '../../../broker/index.ts'
import { expect } from '../harness.ts'
import type { CliSuite, CommandOptions } from './cli.ts'

const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'total', type: 'int' }] }
const PROTO =
  'syntax = "proto3"; package shop; message Order { int32 total = 1; } message Refund { string reason = 1; }'

export const suite: CliSuite = async (cli, report) => {
  await using registry = await Broker.start({ registry: true })
  const env = { MILENA_REGISTRY: registry.registryUrls[0] }
  const run = (words: string, options?: CommandOptions) => cli.run(words, { env, ...options })
  const shell = (script: string) => cli.shell(script, { env })
  const register = async (subject: string, body: object): Promise<number> => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(`${env.MILENA_REGISTRY}/subjects/${subject}/versions`, request)
    assert.equal(response.status, 200)
    return (await response.json()).id
  }
  const printed = async (words: string) => (await run(`consume ${words} --until end`)).stdout

  await report.check('numbers are written and read in their format, and a misfit is named', async () => {
    const input = '7:50\n8:fifty\n'
    const words = 'produce fmt-counts -K : --key-format int16 --value-format int64'
    expect((await run(words, { input, exitCode: 1 })).stderr, /line 2: the value is not a whole number/)
    assert.equal(await printed('fmt-counts -f %k%s'), '\0\x07\0\0\0\0\0\0\x002')
    assert.equal(await printed('fmt-counts -f %k=%s --value-format int64'), '0x0007=50')
    const { stdout, stderr } = await run('consume fmt-counts -n 1 --value-format uuid', { exitCode: 1 })
    expect(stderr, /fmt-counts, partition 0, offset 0: the value has 8 bytes, and a UUID has 16/)
    assert.equal(JSON.parse(stdout).value, 'AAAAAAAAADI=')
  })
  await report.check('Avro is encoded by its subject, and a pipe gets it decoded only if asked', async () => {
    const id = await register('fmt-orders-value', { schema: JSON.stringify(ORDER) })
    const input = '{"total":50}\n{"total":"many"}\n'
    const { stderr } = await run('produce fmt-orders --value-format schema', { input, exitCode: 1 })
    expect(stderr, /line 2: the value does not fit version 1 of fmt-orders-value: .*total/)
    const stored = JSON.parse(await printed('fmt-orders'))
    assert.deepEqual([...Buffer.from(stored.value, 'base64')], [0, 0, 0, 0, id, 100])
    const decoded = { ...stored, value_decoded: { total: 50 }, value_schema_id: id }
    assert.deepEqual(JSON.parse(await printed('fmt-orders --json --decode')), decoded)
    if (process.platform !== 'linux') return
    expect((await shell("script -qec 'milena consume fmt-orders -n 1' /dev/null")).stdout, /^\{"total":50\}/m)
  })
  await report.check('decoded records are encoded again by another schema, and a message is chosen', async () => {
    await register('fmt-proto-value', { schemaType: 'PROTOBUF', schema: PROTO })
    await shell('milena consume fmt-orders -n 1 --json --decode | milena produce fmt-proto --json --value-version 1')
    await run('produce fmt-proto --value-message shop.Refund', { input: '{"reason":"late"}' })
    assert.equal(await printed('fmt-proto --decode'), '{"total":50}\n{"@type":"shop.Refund","reason":"late"}\n')
    expect((await run('produce fmt-proto --key-format schema', { exitCode: 5 })).stderr, /fmt-proto-key/)
  })
}
