// Clients register schemas at all nodes of a simulated cluster, while its leaders crash, freeze and are cut off.

import t from 'tap'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { seed } from '../../host/implementations.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { REGISTRY, RegistryClient, record } from './client.ts'

t.setTimeout(300_000)

const NODES = [1, 2, 3]
const PROPERTIES = { ...REGISTRY, 'offsets.topic.replication.factor': 3, 'milena.journal.size': 4_194_304 }
const SUBJECTS = ['a', 'b', 'c']
const FAULTS = ['crash', 'cut', 'pause', 'stop'] as const
const FAULT_MS = 25_000

t.test(`no id or version is issued twice, and none is lost (seed ${seed})`, async (t) => {
  const cluster = new FaultyCluster(PROPERTIES, seed, { etcdMembers: 1 })
  const { simulation } = cluster
  const random = new SeededRandom(seed)
  await cluster.startAll(NODES)
  const at = (id: number) => new RegistryClient(cluster, id)
  const acknowledged = new Map<number, { subject: string; schema: string }>()
  const faults: string[] = []
  const counts = { attempts: 0, failures: 0 }
  let isOver = false

  /** Resolves to null if the node is down or does not respond. */
  const ask = (nodeId: number, method: string, target: string, body?: unknown) =>
    cluster.stateOf(nodeId) === 'running' && !cluster.node(nodeId).isPaused
      ? Promise.race([at(nodeId).send(method, target, body), sleep(cluster.clientHost.timers, 30_000).then(() => null)])
      : null

  async function client(nodeId: number): Promise<void> {
    while (!isOver) {
      // Clients begin at the same instants, so that their writes compete.
      await sleep(cluster.clientHost.timers, 1000 - (simulation.nowMs % 1000))
      const subject = SUBJECTS[random.below(SUBJECTS.length)]!
      const { schema } = record('R', `field${counts.attempts++}`)
      const response = await ask(nodeId, 'POST', `/subjects/${subject}/versions`, { schema })
      if (response?.status !== 200) {
        counts.failures++
        if (response !== null && ![50001, 50002].includes(response.body.error_code)) faults.push(response.text)
        continue
      }
      const { id } = response.body
      if (acknowledged.has(id)) faults.push(`the id ${id} was issued twice`)
      acknowledged.set(id, { subject, schema })
      const found = await ask(NODES[random.below(NODES.length)]!, 'GET', `/schemas/ids/${id}`)
      if (found !== null && found.status !== 500 && found.body.schema !== schema) faults.push(`${id}: ${found.text}`)
    }
  }

  const clients = Promise.all(NODES.map(client))
  cluster.watch(clients)
  for (const fault of FAULTS) {
    const before = acknowledged.size
    await cluster.runUntil(() => acknowledged.size >= before + 6, 120_000)
    const { leaderId } = (await cluster.partitions()).find(({ topic }) => topic === '_schemas')!
    // Somewhere within the next writes.
    await simulation.run(1000 - (simulation.nowMs % 1000) + random.below(12))
    const others = cluster.machines.filter((name) => name !== `node${leaderId}`)
    if (fault === 'cut') for (const other of others) simulation.network.partition(`node${leaderId}`, other)
    else if (fault === 'pause') cluster.node(leaderId).pause()
    else cluster.takeDown(leaderId, fault)
    await simulation.run(FAULT_MS)
    if (fault === 'cut') for (const other of others) simulation.network.heal(`node${leaderId}`, other)
    if (fault === 'pause') cluster.node(leaderId).resume()
    await cluster.startAll()
    await simulation.run(5000)
  }
  isOver = true
  await cluster.runUntilSettled(clients)

  const [stored, ...others] = [await at(1).get('/schemas'), await at(2).get('/schemas'), await at(3).get('/schemas')]
  t.strictSame(others, [stored, stored])
  const byId = new Map<number, { subject: string; schema: string }>()
  for (const { id, subject, schema } of stored) byId.set(id, { subject, schema })
  t.equal(byId.size, stored.length)
  t.strictSame(new Map([...acknowledged.keys()].map((id) => [id, byId.get(id)])), acknowledged)
  t.strictSame(faults, [])
  t.equal(cluster.countLogged('registry: an id has two schemas; is another registry writing to the topic?'), 0)
  t.ok(counts.failures > 0, `${acknowledged.size} of ${counts.attempts} registrations were acknowledged`)
})
