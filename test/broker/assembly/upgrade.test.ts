// What keeps release 0.8 out. test/release/way-back.ts checks that the real 0.8 refuses such directories.

import t from 'tap'
import { awaitsUpgrade, MILENA_FEATURE, OLDEST_PEER_LEVEL } from '../../../broker/metadata/features.ts'
import { Nodes } from '../../harness/nodes.ts'

const PATH = '/data/meta.properties'

const textOf = (nodes: Nodes, id: number) => Buffer.from(nodes.node(id).disk.bytes(PATH)).toString()
const versionOf = (nodes: Nodes, id: number) => /^version=(.*)$/m.exec(textOf(nodes, id))![1]
const isAwaited = (nodes: Nodes) => awaitsUpgrade(nodes.services(1).metadata.image.brokers, 'longDelays')

/** The last node has stopped, and has the registration and the directory of release 0.8. */
async function withOldNode(count: number): Promise<Nodes> {
  const nodes = await Nodes.start(count, {})
  await nodes.registerAsOld([count])
  await nodes.stop(count)
  nodes.writeFile(count, PATH, textOf(nodes, count).replace('version=01', 'version=1'))
  return nodes
}

function startAsOld(nodes: Nodes, id: number): Promise<void> {
  const { max } = MILENA_FEATURE
  MILENA_FEATURE.max = OLDEST_PEER_LEVEL
  return nodes.start(id, {}).finally(() => (MILENA_FEATURE.max = max))
}

for (const [what, id] of [
  ['a single node', 1],
  ['the last broker of a cluster', 2],
] as const) {
  t.test(`${what} is marked, and allows the new features, when it registers`, async (t) => {
    const nodes = await withOldNode(id)
    if (id > 1) t.ok(isAwaited(nodes))
    // The REST API opens after the broker is unfenced, and finds its port in use.
    await t.rejects(nodes.start(id, { 'milena.service.listeners': `http://node${id}:9092` }), /9092/)
    t.equal(versionOf(nodes, id), '01')
    t.match(nodes.log(id), /this node is upgraded, and cannot go back to 0.8/)
    await nodes.start(id, {})
    t.strictSame([versionOf(nodes, id), isAwaited(nodes)], ['01', false])
    t.equal(nodes.services(1).metadata.image.brokers.get(id)!.fenced, false)
  })
}

t.test('a node that is only a controller says that it is upgraded, at the start that marks it', async (t) => {
  const nodes = new Nodes()
  const start = () => nodes.start(1, { 'process.roles': 'controller', listeners: 'CONTROLLER://node1:9093' })
  const noticeCount = () => nodes.log(1).split('this node is upgraded').length - 1
  await start()
  await nodes.stop(1)
  t.equal(noticeCount(), 0)
  nodes.writeFile(1, PATH, textOf(nodes, 1).replace('version=01', 'version=1'))
  await start()
  await start()
  t.strictSame([versionOf(nodes, 1), noticeCount()], ['01', 1])
})

t.test('a broker of release 0.8 is accepted only while another one is registered', async (t) => {
  const nodes = await withOldNode(2)
  await startAsOld(nodes, 3)
  for (const id of [2, 3]) await nodes.start(id, {})
  await t.rejects(startAsOld(nodes, 4), /refuses to register broker 4: UNSUPPORTED_VERSION/)
  t.match(nodes.log(1), /a broker is refused: the cluster has left release 0.8; upgrade it.*4/)
  t.notOk(isAwaited(nodes))
})
