// A machine that was replaced cannot take its node id back, but a node can return to its own disk.

import t from 'tap'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'

const NEW_MACHINE = 12
const REPLACED = /this machine was replaced as node 2 by the one at node\d+:9092/

/** Node 2 is lost, and `start` runs its successor. The topic has its replicas on `brokerIds`. */
async function replaced(brokerIds: number[], machine: number, properties: object) {
  const nodes = await Nodes.start(2, {})
  await createReplicated(await nodes.connect(1), 'events', brokerIds)
  await nodes.simulation.run(100)
  await (await nodes.connect(brokerIds[0]!)).produce('events', batchOf(['kept']))
  await nodes.simulation.run(1000)
  const dirsOf = () => nodes.services(1).metadata.image.brokers.get(2)!.logDirs
  const oldDirs = dirsOf()
  nodes.node(2).crash()
  const start = () => nodes.start(machine, { 'node.id': '2', ...properties })
  await start()
  await nodes.simulation.run(1000)
  return { nodes, start, hasOldDirs: () => String(dirsOf()) === String(oldDirs) }
}

t.test('the old machine is refused while its successor restarts, and keeps its logs', async (t) => {
  const { nodes, start } = await replaced([1, 2], NEW_MACHINE, {})
  await nodes.stop(NEW_MACHINE)
  await t.rejects(nodes.start(2, {}), REPLACED)
  t.ok(nodes.filesWith(2, 'kept').length > 0)
  await start()
})

t.test('a machine whose id was taken by mistake gets it back by following the advice', async (t) => {
  const { nodes } = await replaced([1, 2], NEW_MACHINE, {})
  await nodes.stop(NEW_MACHINE)
  await t.rejects(nodes.start(2, {}), /by mistake, stop that one for good, move this one's directories aside/)
  await nodes.start(2, { 'log.dirs': '/empty' })
  const isrOf = () => nodes.services(1).metadata.image.topics.partition('events', 0)!.isr
  await nodes.simulation.runUntil(() => isrOf().length === 2, 10_000)
  t.equal(nodes.services(2).replicas.partition('events', 0)!.log.logEndOffset, 1)
})

t.test("at its successor's address, the old machine is refused once both have run at the same time", async (t) => {
  const { nodes, start } = await replaced([1, 2], NEW_MACHINE, { 'advertised.listeners': 'PLAINTEXT://node2:9092' })
  await t.rejects(nodes.start(2, {}), REPLACED)
  await nodes.stop(NEW_MACHINE)
  await t.rejects(nodes.start(2, {}), REPLACED)
  await start()
})

t.test('the old machine is admitted if a partition waits for its disk', async (t) => {
  const { nodes, hasOldDirs } = await replaced([2], NEW_MACHINE, {})
  await nodes.stop(NEW_MACHINE)
  await nodes.start(2, {})
  await nodes.simulation.runUntil(() => nodes.services(2).replicas.partition('events', 0)?.isLeader === true, 10_000)
  t.ok(hasOldDirs())
})

const CORE_ID = brokerIdOf(2, 1)
/** The broker of a further core runs on a simulated machine of its own here. */
const [OLD_CORE, NEW_CORE] = [3, 13]
const startCore = (nodes: Nodes, machine: number) => nodes.start(machine, { 'node.id': String(CORE_ID) })

/** Node 2 has two cores, and is replaced by a machine that then stops. The topic has its replicas on `brokerIds`. */
async function replacedWithCores(brokerIds: number[], successorHasCore = true): Promise<Nodes> {
  const nodes = await Nodes.start(2, {})
  await startCore(nodes, OLD_CORE)
  await createReplicated(await nodes.connect(1), 'events', brokerIds)
  await nodes.simulation.run(1000)
  for (const machine of [2, OLD_CORE]) nodes.node(machine).crash()
  await nodes.start(NEW_MACHINE, { 'node.id': '2' })
  if (successorHasCore) {
    await startCore(nodes, NEW_CORE)
    await createReplicated(await nodes.connect(1), 'later', [CORE_ID])
  }
  await nodes.simulation.run(10_000)
  if (successorHasCore) await nodes.stop(NEW_CORE)
  await nodes.stop(NEW_MACHINE)
  return nodes
}

for (const [brokerId, successorHasCore, which] of [
  [2, true, 'core 0'],
  [CORE_ID, true, 'a further core'],
  [CORE_ID, false, 'a core that its successor lacks'],
] as const) {
  t.test(`all cores of the old machine are admitted if a partition waits for ${which}`, async (t) => {
    const nodes = await replacedWithCores([brokerId], successorHasCore)
    await nodes.start(2, {})
    await startCore(nodes, OLD_CORE)
    await nodes.simulation.run(1000)
    t.equal(nodes.services(1).metadata.image.topics.partition('events', 0)!.leader, brokerId)
  })
}

t.test("a partition that waits for the successor's further core does not admit the old machine", async (t) => {
  const nodes = await replacedWithCores([1, CORE_ID])
  await t.rejects(nodes.start(2, {}), REPLACED)
})

t.test('a node that has run without its disk returns to it, also after a crash', async (t) => {
  const { nodes, hasOldDirs } = await replaced([1, 2], 2, { 'log.dirs': '/empty' })
  t.notOk(hasOldDirs())
  await nodes.start(2, {})
  await nodes.simulation.run(100)
  t.ok(hasOldDirs())
})
