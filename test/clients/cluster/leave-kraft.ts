// Three Kafka nodes that are both broker and controller become a Milena cluster on etcd, while Java clients run. With
// --hard the quorum is dynamic, one node goes back to Kafka first, and all are killed instead of stopped.
//
//   node --conditions=milena-source test/clients/cluster/leave-kraft.ts [--hard]

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { expect } from '../harness.ts'
import { jars } from '../java/kafka.ts'
import * as site from './kraft-site.ts'

const NODES = [1, 2, 3]
const { hard } = parseArgs({ options: { hard: { type: 'boolean' } } }).values
const kafka = site.kafkaOf(`${await jars('broker')}/*`)
const voters = NODES.map((id) => `${id}@${site.controllerAddress(id)}`)
let clients: site.Clients
let before: unknown

async function startKafka(id: number): Promise<void> {
  site.configure(id, [
    'process.roles=broker,controller',
    `listeners=${site.brokerListeners(id)},CONTROLLER://${site.controllerAddress(id)}`,
    `controller.quorum.${hard ? `bootstrap.servers=${NODES.map(site.controllerAddress)}` : `voters=${voters}`}`,
    'metadata.log.max.record.bytes.between.snapshots=4000',
    ...site.commonProperties(id, 3),
  ])
  const initial = voters.map((voter, index) => `${voter}:MilenaPeerDirectory0${index}A`).join()
  await kafka.format(id, '--cluster-id=MilenaPeerKafkaBrokerA', ...(hard ? ['--initial-controllers', initial] : []))
  await kafka.start(id)
}

async function replace(id: number): Promise<void> {
  await site.stop(id, hard ? 'SIGKILL' : 'SIGTERM')
  await site.move(id)
  await site.startMilena(id, '.etcd')
}

await site.runSteps('leaving KRaft', {
  async 'Kafka serves the clients'() {
    await Promise.all(NODES.map(startKafka))
    await site.createState()
    clients = await site.Clients.start()
    before = await site.describeState()
  },
  async 'a running node is checked, but not moved'() {
    expect(await site.move(1, ['--dry-run']), /Node 1 is ready.* on nodes 1, 2, 3/, /go back with --undo until/)
    expect(await site.move(1, [], 1), /locked by another process/)
  },
  ...(hard && {
    async 'Kafka cannot open a marked node, and takes it back after an undo'() {
      await site.stop(3)
      expect(await site.move(3), /waits for nodes 1, 2/)
      await kafka.assertRefusesToStart(3)
      await site.move(3, ['--undo'])
      await kafka.start(3)
      await site.untilInSync()
    },
  }),
  'the metadata moves, and no client fails': () => clients.measure(() => Promise.all(NODES.map(replace))),
  async 'ids, offsets, users, ACLs, quotas, records and the open transaction have stayed'() {
    await site.untilInSync()
    assert.deepEqual(await site.describeState(), before)
    await clients.verify()
  },
  async 'a node cannot return to Kafka, and the others go on without it'() {
    await site.stop(3)
    expect(await site.move(3, ['--undo'], 1), /cannot go back/)
    await kafka.assertRefusesToStart(3)
    await site.admin('topics create later --replicas 2')
  },
})
