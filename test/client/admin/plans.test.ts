import t from 'tap'
import { planDrain, planRebalance, planReplicationFactor } from '../../../client/admin/plans.ts'
import { partitionKey } from '../../../client/partitions.ts'
import { addedReplicas, type Layout, type Move } from '../../../client/planner/layout.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'

/** Broker ids count from 1, and each topic is a list of its partitions' replicas. */
function layoutOf(racks: readonly (string | null)[], topics: Record<string, number[][]>): Layout {
  return {
    brokers: racks.map((rack, index) => ({ id: index + 1, rack, isTarget: true })),
    partitions: Object.entries(topics).flatMap(([topic, lists]) =>
      lists.map((replicas, partition) => ({ topic, partition, replicas })),
    ),
  }
}

function applied(layout: Layout, moves: readonly Move[]): Layout {
  const targets = new Map(moves.map((move) => [partitionKey(move), move.to]))
  const partitions = layout.partitions.map((one) => ({
    ...one,
    replicas: targets.get(partitionKey(one)) ?? one.replicas,
  }))
  return { ...layout, partitions }
}

const unracked = (count: number) => new Array<null>(count).fill(null)
const times = (count: number, replicas: number[]) => Array.from({ length: count }, () => replicas)
const copies = (moves: readonly Move[]) => moves.flatMap(addedReplicas).length
const targets = (moves: readonly Move[]) => moves.map(({ to }) => to)
const gap = (counts: readonly number[]) => Math.max(...counts) - Math.min(...counts)

function replicaCounts({ brokers, partitions }: Layout, topic?: string): number[] {
  const own = partitions.filter((one) => one.topic === (topic ?? one.topic))
  return brokers.map(({ id }) => own.filter(({ replicas }) => replicas.includes(id)).length)
}

const leaderCounts = ({ brokers, partitions }: Layout) =>
  brokers.map(({ id }) => partitions.filter(({ replicas }) => replicas[0] === id).length)

t.test('a new broker gets its share, and nothing else is copied', async (t) => {
  const layout = layoutOf(unracked(4), { a: times(12, [1, 2, 3]) })
  const moves = planRebalance(layout)
  t.strictSame(replicaCounts(applied(layout, moves)), [9, 9, 9, 9])
  t.strictSame(leaderCounts(applied(layout, moves)), [3, 3, 3, 3])
  t.equal(copies(moves), 9)
})

t.test('each topic is spread, even where the totals are equal', async (t) => {
  const layout = layoutOf(unracked(2), { busy: times(4, [1]), idle: times(4, [2]) })
  t.strictSame(replicaCounts(applied(layout, planRebalance(layout)), 'busy'), [2, 2])
})

t.test('leaders are evened out without a copy', async (t) => {
  const layout = layoutOf(unracked(3), { a: times(6, [1, 2, 3]) })
  const moves = planRebalance(layout)
  t.equal(copies(moves), 0)
  t.strictSame(leaderCounts(applied(layout, moves)), [2, 2, 2])
})

t.test('racks count for more than equal numbers', async (t) => {
  const layout = layoutOf(['x', 'x', 'y'], { a: times(4, [1, 2]) })
  t.strictSame(replicaCounts(applied(layout, planRebalance(layout))), [2, 2, 4])
})

t.test('a broker that is no target neither gives nor takes in a rebalance', async (t) => {
  const { brokers, partitions } = layoutOf(unracked(4), { a: [...times(4, [1]), ...times(4, [3])] })
  const layout = { brokers: brokers.map((broker) => ({ ...broker, isTarget: broker.id < 3 })), partitions }
  t.strictSame(replicaCounts(applied(layout, planRebalance(layout))), [2, 2, 4, 0])
})

t.test('a drain moves only the replicas of that broker, and keeps the racks apart', async (t) => {
  const layout = layoutOf(['x', 'y', 'x', 'y'], { a: [...times(2, [2, 1]), [3, 4]] })
  t.strictSame(targets(planDrain(layout, 2)), times(2, [4, 1]))
  t.throws(() => planDrain(layoutOf(unracked(2), { a: [[1, 2]] }), 2), /topic a has 2 replicas/)
})

t.test('a higher factor appends replicas in other racks', async (t) => {
  const layout = layoutOf(['x', 'x', 'y', 'z'], { a: times(2, [1]) })
  t.strictSame(targets(planReplicationFactor(layout, 3)), times(2, [1, 3, 4]))
  t.throws(() => planReplicationFactor(layout, 5), /needs 5 brokers; available: 4/)
  t.throws(() => planReplicationFactor(layout, 0), /at least 1/)
})

t.test('a lower factor drops what is out of sync, then what shares a rack, and keeps the leader', async (t) => {
  const layout = layoutOf(['x', 'x', 'y'], { a: [[1, 2, 3]] })
  t.strictSame(targets(planReplicationFactor(layout, 2)), [[1, 3]])
  const behind = { ...layout, partitions: [{ ...layout.partitions[0]!, isr: [2] }] }
  t.strictSame(targets(planReplicationFactor(behind, 1)), [[2]])
})

t.test('a lower factor leaves the brokers even', async (t) => {
  const single = layoutOf(unracked(3), { a: times(6, [1]) })
  const spread = applied(single, planRebalance(single))
  const full = applied(spread, planReplicationFactor(spread, 3))
  const moves = planReplicationFactor(full, 2)
  t.strictSame(replicaCounts(applied(full, moves)), [4, 4, 4])
  t.equal(copies(moves), 0)
})

t.test('10,000 topics on one broker need the fewest copies', async (t) => {
  const topics = Object.fromEntries(Array.from({ length: 10_000 }, (_, index) => [`t${index}`, [[1]]]))
  t.equal(copies(planRebalance(layoutOf(unracked(4), topics))), 7500)
})

for (const seed of [1, 2, 3]) {
  t.test(`random layouts end valid, spread and stable (seed ${seed})`, async (t) => {
    const random = new SeededRandom(seed)
    const faults: string[] = []
    for (let round = 0; round < 60; round++) {
      const rackCount = random.below(4)
      const racks = unracked(2 + random.below(6)).map(() => (rackCount === 0 ? null : `r${random.below(rackCount)}`))
      const topicOf = (factor: number) =>
        Array.from({ length: 1 + random.below(12) }, () => {
          const ids = racks.map((_, index) => index + 1)
          return Array.from({ length: factor }, () => ids.splice(random.below(1 + random.below(ids.length)), 1)[0]!)
        })
      const before = layoutOf(racks, { a: topicOf(1), b: topicOf(2), c: topicOf(1 + random.below(racks.length)) })
      const after = applied(before, planRebalance(before))
      const check = (name: string, holds: boolean) => holds || faults.push(`round ${round}: ${name}`)
      for (const [index, { replicas }] of after.partitions.entries()) {
        check('distinct replicas', new Set(replicas).size === before.partitions[index]!.replicas.length)
        const usedRacks = new Set(replicas.map((id) => racks[id - 1])).size
        check('racks', usedRacks === Math.min(replicas.length, new Set(racks).size))
      }
      const gaps = [undefined, 'a', 'b', 'c'].map((topic) => gap(replicaCounts(after, topic)))
      check('balance', rackCount > 1 || Math.max(...gaps) <= 1)
      check('a second plan is empty', planRebalance(after).length === 0)
    }
    t.strictSame(faults, [])
  })
}
