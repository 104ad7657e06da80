import t from 'tap'
import { MarkerSender } from '../../../../broker/coordinator/transaction/marker-sender.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'

const CODES = [
  ErrorCode.NONE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.TRANSACTION_COORDINATOR_FENCED,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]

t.test('every partition is retried that exists and may still need the marker', async (t) => {
  const sender = new MarkerSender({
    host: simulate(1).node('a').host,
    router: { leaderOf: (_topic, index) => index % 2, toBroker: (_id, { local }) => local() },
    writer: { write: async (_marker, _topic, index) => CODES[index] },
    exists: (topic) => topic !== 'deleted',
  })
  const partitions = new Map(['a', 'b', 'deleted'].map((topic) => [topic, new Set(CODES.keys())]))
  const left = await sender.writeAll({ producerId: 1n, producerEpoch: 0, committed: true }, partitions)
  const names = [...left].flatMap(([topic, indexes]) => Array.from(indexes, (index) => `${topic}-${index}`))
  t.strictSame(names.sort(), ['a-1', 'a-2', 'a-5', 'b-1', 'b-2', 'b-5'])
})

t.test('a partition is retried unless its leader has confirmed the marker', async (t) => {
  const outcomes = {
    'is unreachable': ({ unavailable }) => unavailable(),
    'leaves the partition out of its response': ({ result }) => result({ markers: [] }),
  }
  for (const [what, outcome] of Object.entries(outcomes)) {
    const sender = new MarkerSender({
      host: simulate(1).node('a').host,
      router: { leaderOf: () => 2, toBroker: (_id, call) => outcome(call) },
      exists: () => true,
    })
    const partitions = new Map([['a', new Set([0, 1])]])
    const left = await sender.writeAll({ producerId: 1n, producerEpoch: 0, committed: true }, partitions)
    t.strictSame([...(left.get('a') ?? [])], [0, 1], `the leader ${what}`)
  }
})
