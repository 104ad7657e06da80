// What a broker deletes while its metadata is unconfirmed, and what the operator is told about that.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { warnOfHeldLimits, warnOfKeptCopies } from '../../../cli/commands/held-effects.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { Nodes } from '../../harness/nodes.ts'

await loadOperatorCalls()

async function alone(configs: Record<string, string>, size = 100) {
  const nodes = await Nodes.start(1, { 'log.retention.check.interval.ms': '1000' })
  const { config, replicas, problems } = nodes.services(1)
  const kafka = nodes.localClient(1).as(BROKER)
  const run = (promise) => nodes.simulation.complete(promise)
  const fill = async (name: string) => {
    await run(createTopic(kafka, { name, assignments: [[1]], configs }))
    await run(produceRecords(kafka, name, [{ key: null, value: Buffer.alloc(size) }]))
  }
  await fill('old')
  config.confirmation.setStartState('alone', (name) => name === 'old')
  const startOffset = async (name: string) => {
    await nodes.simulation.run(40_000)
    return replicas.partition(name, 0).log.earliestOffset
  }
  const alter = (changes) => run(alterConfigs(kafka, topicResource('old'), changes))
  return { nodes, config, problems, run, fill, startOffset, alter }
}

t.test('a node that is alone deletes nothing but the leftovers on its own disks', async (t) => {
  const { confirmation } = new BrokerConfig()
  const subjects = [
    ...['records', 'compacted records', 'disowned records', 'state of unknown topics', 'stray logs'],
    ...['set-aside records', 'bucket objects', 'new restore points', 'safeguards of instances'],
  ]
  const deletable = () => subjects.filter((subject) => confirmation.mayDelete(subject, 'orders'))
  confirmation.setStartState('incomplete')
  t.strictSame(deletable(), ['stray logs'])
  confirmation.setStartState('confirmed')
  t.strictSame(deletable(), subjects)
})

t.test('a topic or a limit that is newer than the start applies, but no older limit does', async (t) => {
  const { fill, startOffset, alter } = await alone({ 'retention.ms': '2000' })
  await fill('new')
  t.strictSame([await startOffset('new'), await startOffset('old')], [1, 0])
  await alter({ 'retention.bytes': '1000000' })
  t.equal(await startOffset('old'), 0)
  await alter({ 'retention.ms': '1000' })
  t.equal(await startOffset('old'), 1)
})

t.test('a command says if its effect is held back', async (t) => {
  const { nodes, config, run, alter } = await alone({})
  const client = new WireClient(nodes.simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  const warningsOf = async (command, ...args) => {
    const lines: string[] = []
    await run(command({ kafka: async () => client, output: { warn: (line) => lines.push(line) } }, ...args))
    return lines
  }
  const held = ['automatic deletions are held back until more nodes have started, or you run milena metadata confirm']
  const all = { type: 'broker', name: '' }
  t.strictSame(await warningsOf(warnOfHeldLimits, all, { 'log.retention.ms': '1' }), held)
  t.strictSame(await warningsOf(warnOfHeldLimits, all, { 'message.max.bytes': '1' }), [])
  t.strictSame(await warningsOf(warnOfHeldLimits, topicResource('old'), { 'cleanup.policy': 'delete' }), held)
  await alter({ 'retention.ms': '1000' })
  t.strictSame(await warningsOf(warnOfHeldLimits, topicResource('old'), { 'retention.ms': '1000' }), [])
  t.match(await warningsOf(warnOfKeptCopies), [/copies in the bucket are kept until more nodes/])
  config.confirmation.setStartState('confirmed')
  t.strictSame(await warningsOf(warnOfKeptCopies), [])
})

t.test('a hold that fills a disk is critical', async (t) => {
  const { nodes, config, problems, run } = await alone({}, 900_000)
  const { disk } = nodes.node(1)
  const listed = async () => {
    await run(problems.ofNode())
    await nodes.simulation.run(35_000)
    const all = await run(problems.ofNode())
    return all.filter(({ name }) => /disk/.test(name)).map(({ severity, name }) => `${severity} ${name}`)
  }
  t.strictSame(await listed(), [])
  disk.options.capacity = Math.ceil(disk.usedSize / 0.92)
  t.strictSame(await listed(), ['critical hold_fills_disk', 'warning disk_full'])
  config.confirmation.setStartState('confirmed')
  t.strictSame(await listed(), ['warning disk_full'])
})
