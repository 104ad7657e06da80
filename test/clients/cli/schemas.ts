// milena schemas, against a node's own registry.

import assert from 'node:assert/strict'
import { Broker } from '../../../broker/index.ts'
import type { CliSuite, CommandOptions } from './cli.ts'

const order = (...more: object[]) =>
  JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }, ...more] })

export const suite: CliSuite = async (cli, report) => {
  await using broker = await Broker.start({ registry: true })
  const env = { MILENA_REGISTRY: broker.registryUrls[0] }
  const run = (words: string, options?: CommandOptions) => cli.run(`schemas ${words}`, { env, ...options })
  const json = (words: string, options?: CommandOptions) => cli.json(`schemas ${words}`, { env, ...options })
  const subject = 'shop/orders-value'
  const second = order({ name: 'note', type: 'string', default: '' })

  await report.check('versions are registered, checked, listed and compared', async () => {
    cli.writeFile('order.avsc', `\ufeff${order()}`)
    assert.deepEqual(await json(`register ${subject} order.avsc`), { subject, version: 1, id: 1, created: true })
    const refused = await run(`check ${subject} -`, { input: order({ name: 'total', type: 'long' }), exitCode: 1 })
    assert.match(refused.stdout, /is not compatible.*\n.*total/)
    assert.match((await run(`register ${subject} -`, { input: second })).stdout, /^Registered version 2 .* id 2\.\n$/)
    const saved = await run(`show ${subject}`)
    assert.match(saved.stderr, /^Version 2 .* in Avro/)
    assert.match((await run(`register ${subject} -`, { input: saved.stdout })).stdout, /is already version 2/)
    assert.match((await run('list')).stdout, /\nshop\/orders-value +AVRO +2 +2\n$/)
    const changes = (await run(`diff ${subject}`)).stdout.split('\n').filter((line) => /^[+-] /.test(line))
    assert.deepEqual(changes, ['+    {"name": "note", "type": "string", "default": ""}'])
    assert.equal((await cli.run(['__complete', 'schemas', 'show', 'sh'], { env })).stdout, `${subject}\n`)
  })

  await report.check('a subject inherits the level and the mode until it has its own', async () => {
    assert.deepEqual(await json(`config ${subject} --set full`), { subject, compatibility: 'FULL', inherited: false })
    assert.match((await run(`config ${subject} --unset`)).stdout, /is BACKWARD, which is the registry's/)
    assert.match((await run('mode money --set IMPORT')).stdout, /of money is IMPORT\./)
    cli.writeFile('money.proto', 'syntax = "proto3"; message Money { int64 cents = 1; }')
    assert.match((await run('register money money.proto --id 70 --as-version 4')).stdout, /version 4 .* id 70\./)
    cli.writeFile('bill.proto', 'syntax = "proto3"; import "money.proto"; message Bill { Money total = 1; }')
    await run('register bills bill.proto --reference money.proto=money:4')
    assert.match((await run('show --id 71')).stderr, /version 1 of bills, in Protobuf\nReference: money.proto=money:4/)
  })

  await report.check('a deletion is soft unless it is permanent, and mistakes have their exit codes', async () => {
    assert.match((await run(`delete ${subject} --dry-run`)).stdout, /^Would delete versions 1, 2 of/)
    assert.match((await run(`delete ${subject} latest`)).stdout, /^Deleted version 2 of/)
    assert.match((await run(`versions ${subject} --deleted`)).stdout, /1 +AVRO +active.*\n.*2 +AVRO +deleted/)
    assert.match((await run(`delete ${subject} --permanent`)).stdout, /versions 1, 2 of .* permanently/)
    await run('show --id 1', { exitCode: 5 })
    await run('config .. --unset', { exitCode: 2 })
    assert.match((await run('register new -', { input: '{}', exitCode: 2 })).stderr, /--type/)
  })
}
