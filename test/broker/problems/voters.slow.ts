// What the list of problems says of the voters, on the model of their members.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { problemsAt } from '../../harness/problems.ts'
import { seed } from '../../host/implementations.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { QUOTA } from '../controller/backends/voters/model/gateway.ts'

await loadOperatorCalls()

async function threeVoters() {
  const cluster = new FaultyCluster({}, seed, { voterCount: 3 })
  await cluster.startAll([1, 2, 3])
  await cluster.simulation.run(5000)
  const controllerId = cluster.controllerId!
  /** The sorted problems of the voters, and all others that stand under none. A node's crashes stay listed. */
  const listedAfter = async (seconds: number) => {
    await cluster.simulation.run(seconds * 1000)
    cluster.check()
    const problems = await cluster.runUntilSettled(problemsAt(cluster, controllerId))
    return problems!
      .filter(({ name, cause }) => (cause === '' ? name !== 'broker_crashed' : /^(voter|quorum)_/.test(name)))
      .map(({ name, subjectId, part, cause }) => [name, subjectId, part, cause && `from ${cause}`])
      .map((words) => words.filter(Boolean).join(' '))
      .sort()
  }
  const otherIds = cluster.nodeIds.filter((id) => id !== controllerId)
  return { cluster, database: cluster.voters!.database, controllerId, otherIds, listedAfter }
}

await t.test('a dead voter, and then the lost quorum, stand under the dead machines', async (t) => {
  const { cluster, otherIds, listedAfter } = await threeVoters()
  const [first, second] = otherIds
  t.strictSame(await listedAfter(15), [])
  cluster.takeDown(first, 'crash')
  t.strictSame(await listedAfter(30), [`broker_down ${first}`, `voter_down ${first} from broker_down`])
  cluster.takeDown(second, 'crash')
  t.match((await listedAfter(40)).join('; '), /quorum_unavailable/)
  await cluster.startAll()
  t.strictSame(await listedAfter(30), [])
})

await t.test('a voter that only one node cannot reach is a problem of that node', async (t) => {
  const { cluster, otherIds, listedAfter } = await threeVoters()
  const [id, hiddenId] = otherIds
  cluster.simulation.network.block(cluster.machine(id), { host: cluster.machine(hiddenId), port: 9093 })
  t.strictSame(await listedAfter(45), [`out_of_reach ${id} voter ${hiddenId}`])
})

await t.test("a voter that has lost its link to the voters' leader stands under that link", async (t) => {
  for (const at of [0, 1]) {
    const { cluster, listedAfter } = await threeVoters()
    const leaderId = cluster.voters!.leaderId!
    const id = cluster.nodeIds.filter((one) => one !== leaderId)[at]!
    cluster.simulation.network.partition(cluster.machine(id), cluster.machine(leaderId))
    const listed = (await listedAfter(45)).filter((one) => one.startsWith(`voter_down ${id}`))
    t.match(listed.join(), /^voter_down \d from \w+$/)
  }
})

await t.test('a database that cannot be shrunk is listed before it is full, and until it is shrunk', async (t) => {
  const { database, listedAfter } = await threeVoters()
  const nearlyFull = [1, 2, 3].map((id) => `voter_nearly_full ${id}`)
  Object.assign(database, { size: Math.ceil(0.85 * QUOTA), canShrink: false })
  t.strictSame(await listedAfter(140), nearlyFull)
  Object.assign(database, { size: QUOTA, alarm: 'NOSPACE' })
  t.strictSame(await listedAfter(20), ['quorum_read_only full', ...nearlyFull])
  database.canShrink = true
  t.strictSame(await listedAfter(30), [])
})

await t.test('an alarm about a damaged database is listed', async (t) => {
  const { database, listedAfter } = await threeVoters()
  database.alarm = 'CORRUPT'
  t.strictSame(await listedAfter(20), ['quorum_read_only damaged'])
})
