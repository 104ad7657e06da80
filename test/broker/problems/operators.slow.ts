// What the list of problems makes of an operator's restarts and mistakes, and whether its remedies can be typed.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { nodeConditions } from '../../../broker/problems/verdicts.ts'
import { commandTree } from '../../../cli/command-tree.ts'
import { Context } from '../../../cli/context.ts'
import { examineBrokers } from '../../../cli/doctor/brokers.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { EtcdCluster } from '../controller/backends/etcd/etcd-cluster.ts'

await loadOperatorCalls()

function operatorOf(cluster: EtcdCluster, id: number) {
  const client = new WireClient(cluster.clientHost, { bootstrap: [{ host: cluster.machine(id), port: 9092 }] })
  const kinds = async () => (await listProblems(client, [id])).kinds
  const listedAfter = async (ms: number) => {
    await cluster.simulation.run(ms)
    return (await cluster.simulation.complete(kinds())).map(({ severity, name }) => `${severity} ${name}`)
  }
  return { client, kinds, listedAfter }
}

await t.test('a clean restart of each node is never critical, and leaves nothing unchecked', async (t) => {
  const cluster = await EtcdCluster.withTopic({ 'min.insync.replicas': '2' })
  const { simulation } = cluster
  for (const id of [1, 2, 3]) {
    const { kinds } = operatorOf(cluster, (id % 3) + 1)
    const seen = new Set<string>()
    let isRestarting = true
    const watching = (async () => {
      while (isRestarting) {
        for (const { name, severity, isUnchecked } of await kinds())
          seen.add(`${isUnchecked ? 'unchecked' : severity} ${name}`)
      }
    })()
    await cluster.stop(id)
    await simulation.run(20_000)
    await cluster.start(id)
    await simulation.run(10_000)
    isRestarting = false
    await simulation.complete(watching)
    t.strictSame([...seen].sort(), ['warning broker_down', 'warning under_replicated'], `node ${id}`)
  }
})

await t.test('a stop is critical if it lasts, interrupts a topic, or is not clean', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { listedAfter } = operatorOf(cluster, 1)
  const down = async (ms: number) => (await listedAfter(ms)).find((line) => line.endsWith('broker_down'))
  await cluster.stop(3)
  t.strictSame([await down(280_000), await down(30_000)], ['warning broker_down', 'critical broker_down'])
  await cluster.start(3)
  await cluster.simulation.run(5000)
  cluster.node(3).kill()
  t.equal(await down(20_000), 'critical broker_down')
  await cluster.start(3)
  for (const name of ['a', 'b', 'c']) await cluster.create(name, 1, 1)
  await cluster.stop(3)
  t.equal(await down(2000), 'critical broker_down')
})

await t.test('two brokers with one address are named by the list and the doctor, until one is corrected', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { client, kinds, listedAfter } = operatorOf(cluster, 2)
  const run = (promise) => cluster.simulation.complete(promise)
  const restart = async (properties) => {
    await cluster.stop(3)
    await cluster.start(3, properties)
  }
  const address = `${cluster.machine(1)}:9092`
  await restart({ 'advertised.listeners': `PLAINTEXT://${address}` })
  t.equal((await listedAfter(60_000))[0], 'critical peer_address_shared')
  const [shared, ...others] = await run(kinds())
  t.match(shared.findings, [
    { subjectId: '1', part: address, detail: 'also advertised by broker 3' },
    { subjectId: '3', part: address, detail: 'also advertised by broker 1' },
  ])
  t.ok(others.every(({ findings }) => findings.every(({ cause }) => cause === 'peer_address_shared')))
  const metadata = await run(client.send('Metadata', { topics: [], allowAutoTopicCreation: false }))
  t.match(await run(examineBrokers(metadata, { host: cluster.clientHost, security: {}, timeoutMs: 5000 })), [
    { status: 'problem', message: /the same address as broker 3$/ },
    { status: 'ok' },
    { status: 'problem', message: /the same address as broker 1$/ },
  ])

  await restart({
    listeners: `PLAINTEXT://${cluster.machine(3)}:9092,OUTSIDE://${cluster.machine(3)}:9094`,
    'advertised.listeners': `PLAINTEXT://${cluster.machine(3)}:9092,OUTSIDE://${address}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT',
  })
  t.ok((await listedAfter(60_000)).includes('warning client_address_shared'))
  await restart({})
  t.strictSame(await listedAfter(60_000), [])
})

await t.test('each command and option that a remedy names exists', async (t) => {
  const lines = nodeConditions().flatMap(([, { remedy }]) => remedy.match(/(?<=`milena )[^`]+/g) ?? [])
  t.ok(lines.length > 30)
  const context = new Context()
  for (const line of lines) {
    const words = line.split(' ')
    let command = await commandTree(words[0], context)
    const options = [...command.options]
    for (const word of words) {
      if (command.commands.length === 0 || !/^[a-z]/.test(word)) break
      command = command.commands.find((one) => one.name() === word)
      options.push(...command.options)
    }
    const isUnknown = (word: string) => word.startsWith('--') && options.every(({ long }) => long !== word)
    t.strictSame(words.filter(isUnknown), [], line)
  }
})
