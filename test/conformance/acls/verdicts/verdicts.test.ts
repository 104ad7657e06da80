// Milena allows and denies what Kafka 4.4.0 does, for each API and each right. After a change of the requests or the
// users, record Kafka's verdicts again with record.ts.

// A simulation does not wait for a module to load, so those that a broker imports on demand are loaded here.
import '../../../../broker/security/audit/audit-log.ts'
import '../../../../broker/security/sasl/sasl.ts'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { controllerHandlers, handlers } from '../../../../broker/api/handlers/table.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
import { ADMIN } from '../principals.ts'
import { collectVerdicts, usersOfRow } from './collect.ts'
import { simulatedSession } from './simulated-session.ts'
import { parseTable, RECORDING, type Row, titleOf } from './table.ts'
import { formatUsers, parseUsers } from './user-sets.ts'
import { SETTINGS, usersOf } from './users.ts'

const INTENDED_DIFFERENCES = [
  // The id would tell a denied client that the topic exists.
  'AlterShareGroupOffsets v0: acl-open: only Kafka: shows the id | acl-closed | group:read',
  'AlterShareGroupOffsets v0: acl-open: only Kafka: shows the id | acl-open | group:read unless group:read+topic:read',
  // A starting broker asks a controller for the cluster id. ClusterAction already lets it read all metadata.
  ...[1, 2].flatMap((version) =>
    ['Kafka: CLUSTER_AUTHORIZATION_FAILED', 'Milena: allowed'].map(
      (outcome) =>
        `DescribeCluster v${version}: controllers: only ${outcome} | - | cluster:clusterAction unless cluster:all`,
    ),
  ),
]

const recorded = parseTable(readFileSync(RECORDING, 'utf8'), usersOfRow)

/** Describes the facts that one broker gives to some users, and the other does not. */
function factsOnlyOf(broker: string, rows: readonly Row[], otherRows: readonly Row[]): string[] {
  const others = new Map(otherRows.map((row) => [titleOf(row), row.facts]))
  return rows.flatMap((row) => {
    const otherFacts = others.get(titleOf(row))
    if (otherFacts === undefined) return [`${titleOf(row)}: only ${broker} was asked`]
    return [...row.facts].flatMap(([fact, users]) => {
      const only = users.difference(otherFacts.get(fact) ?? new Set())
      return only.size === 0 ? [] : [`${titleOf(row)}: only ${broker}: ${fact} | ${formatUsers(only, row.users)}`]
    })
  })
}

t.test('every API of the broker and of the controller has a recorded verdict', async (t) => {
  const served = [...handlers, ...controllerHandlers].map(({ name }) => name)
  t.strictSame(
    served.filter((name) => !recorded.some(({ api }) => api === name)),
    [],
  )
})

t.test('the notation of the recording is exact, also for sets of users that follow no rule', async (t) => {
  const all = usersOf('TxnOffsetCommit')
  for (const step of [1, 2, 3, 7, 50]) {
    const some = all.filter((_, index) => (index + 1) % step === 0)
    t.strictSame([...parseUsers(formatUsers(new Set(some), all), all)], some)
  }
})

t.test("each user gets Kafka's verdict on each request, apart from the intended differences", async (t) => {
  const world = await SimulatedBroker.start(t, {
    ...Object.fromEntries(SETTINGS.map((setting) => setting.split(/=(.*)/, 2))),
    listeners: 'PLAINTEXT://broker:9092,CONTROLLER://broker:9093',
  })
  t.teardown(() => world.stop())
  // Some ACLs name the address from which the recording was made.
  const { host } = world.simulation.node('127.0.0.1')
  const session = simulatedSession(host, 'broker:9092', 'broker:9093', ADMIN)
  const rows = await world.simulation.complete(collectVerdicts(session))
  session.close()
  const differences = [...factsOnlyOf('Kafka', recorded, rows), ...factsOnlyOf('Milena', rows, recorded)]
  t.strictSame(differences.sort(), INTENDED_DIFFERENCES.toSorted())
})
