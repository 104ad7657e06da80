// One ClockWatch among 100 registered brokers, of which only the responses are modelled.

import t from 'tap'
import { MILENA_FEATURE } from '../../../../../broker/metadata/features.ts'
import { ClockWatch } from '../../../../../broker/network/peers/clock/clock-watch.ts'
import { ClusterClock } from '../../../../../broker/network/peers/clock/cluster-clock.ts'
import { simulate } from '../../../../../host/simulated/simulation.ts'
import { seed } from '../../../../host/implementations.ts'

const DAY_MS = 86_400_000

/** `errorOf` gives a peer's clock error, or null for one that does not know the call. */
function watching(errorOf: (id: number) => number | null, features = [MILENA_FEATURE]) {
  const simulation = simulate(seed)
  const node = simulation.node('node')
  const trueMs = () => node.wallClockMs() - node.clockSkewMs
  const clock = new ClusterClock(node.host.clock)
  const brokers = new Map(Array.from({ length: 100 }, (_, id) => [id, { id, fenced: false, features }]))
  const asked: number[] = []
  const toBroker = async (id: number) => {
    asked.push(id)
    const errorMs = errorOf(id)
    return errorMs === null ? null : { machineMs: trueMs() + errorMs, agreedMs: -1 }
  }
  const parts = { metadata: { image: { brokers }, subscribe() {} }, calls: { serve() {}, toBroker } }
  const watch = new ClockWatch({ host: node.host, clock, nodeId: 40, directory: '/data', ...parts } as never)
  return { simulation, node, clock, watch, asked, errorMs: () => clock.earliest() - trueMs() }
}

t.test('a node asks six others every ten seconds, and is not misled by wrong neighbours', async (t) => {
  const { simulation, watch, asked, errorMs } = watching((id) => (id > 40 && id < 60 ? DAY_MS : 0))
  await simulation.run(59_000)
  t.strictSame(asked, Array(6).fill([41, 57, 74, 90, 7, 23]).flat())
  t.strictSame([errorMs(), watch.isAlarmed], [0, false])
})

t.test('among nodes that do not tell their time a node uses its clock, but deletes nothing by a jump', async (t) => {
  const { simulation, node, watch, errorMs } = watching(() => null)
  await simulation.run(600_000)
  t.strictSame([errorMs(), watch.isAlarmed], [0, false])
  node.clockSkewMs = DAY_MS
  await simulation.run(30_000)
  t.equal(errorMs(), 0)
  await simulation.run(40_000)
  t.ok(watch.isAlarmed)
})

t.test("among Kafka's brokers a node asks nobody, and follows its clock", async (t) => {
  const { simulation, node, asked, errorMs } = watching(() => 0, [])
  node.clockSkewMs = DAY_MS
  await simulation.run(30_000)
  t.strictSame([asked, errorMs()], [[], DAY_MS])
  t.notOk(node.host.disk.exists('/data/milena-time'))
})
