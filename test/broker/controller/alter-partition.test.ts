import t from 'tap'
import { alterPartition } from '../../../broker/controller/partitions/alter-partition.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ControllerModel } from './model.ts'

t.test('every accepted proposal raises the partition epoch, and none the leader epoch', async (t) => {
  const model = new ControllerModel()
  const accepted = { partitionIndex: 0, errorCode: 0, leaderId: 1, leaderEpoch: 0, leaderRecoveryState: 0 }
  t.strictSame(model.propose([1, 2]), { ...accepted, isr: [1, 2], partitionEpoch: 1 })
  t.strictSame(model.propose([1, 2]), { ...accepted, isr: [1, 2], partitionEpoch: 2 }, 'an unchanged ISR')
  t.equal(model.partition.partitionEpoch, 2)
  t.equal(model.propose([1, 2, 3], { partitionEpoch: 1 }).errorCode, ErrorCode.INVALID_UPDATE_VERSION)
  t.strictSame(model.propose([], { newIsr: [1, 2, 3] }).isr, [1, 2, 3], 'version 2')
})

t.test('a stale or malformed proposal changes nothing, nor one ahead of the controller (KAFKA-14154)', async (t) => {
  const model = new ControllerModel()
  model.fence(1)
  const before = model.partition
  t.equal(model.propose([2], { leaderEpoch: 0 }).errorCode, ErrorCode.FENCED_LEADER_EPOCH)
  t.equal(model.propose([2], { leaderEpoch: 2 }).errorCode, ErrorCode.NOT_CONTROLLER)
  t.equal(model.propose([2], { partitionEpoch: 9 }).errorCode, ErrorCode.NOT_CONTROLLER)
  t.equal(model.propose([2], { partitionIndex: 1 }).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.equal(model.propose([3], {}, 3).errorCode, ErrorCode.INVALID_REQUEST, 'not from the leader')
  for (const isr of [[], [3], [2, 2], [2, 4]]) t.equal(model.propose(isr).errorCode, ErrorCode.INVALID_REQUEST)
  t.equal(model.propose([2], { leaderRecoveryState: 1 }).errorCode, ErrorCode.INVALID_REQUEST)
  const topics = [{ topicId: model.topicId, partitions: [model.proposalOf([2])] }]
  const stale = model.run((state) => alterPartition(state, { brokerId: 2, brokerEpoch: 0n, topics }))
  t.equal(stale.errorCode, ErrorCode.STALE_BROKER_EPOCH)
  t.equal(model.partition, before)
})

t.test('of two proposals for one partition in one request only the first is accepted', async (t) => {
  const model = new ControllerModel()
  const topics = [{ topicId: model.topicId, partitions: [model.proposalOf([1]), model.proposalOf([1, 2, 3])] }]
  const response = model.run((state) => alterPartition(state, { brokerId: 1, brokerEpoch: model.epochOf(1), topics }))
  const errorCodes = response.topics[0]!.partitions.map(({ errorCode }) => errorCode)
  t.strictSame([errorCodes, model.partition.isr], [[0, ErrorCode.INVALID_UPDATE_VERSION], [1]])
})

t.test('a fenced, stopping or restarted broker does not enter the ISR (KIP-841, KIP-903)', async (t) => {
  const model = new ControllerModel()
  model.fence(3)
  t.equal(model.propose([1, 2, 3]).errorCode, ErrorCode.INELIGIBLE_REPLICA, 'fenced')
  const { newIsrWithEpochs } = model.proposalOf([1, 2, 3])
  model.restart(3)
  t.equal(model.propose([], { newIsrWithEpochs }).errorCode, ErrorCode.INELIGIBLE_REPLICA, 'restarted')
  const unknown = [1, 2, 3].map((brokerId) => ({ brokerId, brokerEpoch: -1n }))
  t.equal(model.propose([], { newIsrWithEpochs: unknown }).errorCode, ErrorCode.NONE, 'epochs unknown')
  t.equal(model.heartbeat(1, true).isFenced, false)
  t.equal(model.propose([1, 2, 3]).errorCode, ErrorCode.INELIGIBLE_REPLICA, 'stopping')
})

t.test('the proposal that adds the last new replica completes a reassignment', async (t) => {
  const model = new ControllerModel()
  model.reassign([4, 2, 3])
  t.equal(model.propose([1, 2, 3, 4]).errorCode, ErrorCode.NEW_LEADER_ELECTED)
  const { replicas, addingReplicas, removingReplicas, directories } = model.partition
  t.strictSame([replicas, addingReplicas, removingReplicas], [[4, 2, 3], [], []])
  t.strictSame(model.roles, [4, [2, 3, 4], [], []])
  const own = replicas.map((id) => model.image.brokers.get(id)?.logDirs[0])
  t.strictSame(directories, own)
})

t.test('a reassignment waits until the remaining ISR reaches min.insync.replicas', async (t) => {
  const model = new ControllerModel()
  model.propose([1, 2])
  model.reassign([1, 3])
  t.strictSame(model.partition.replicas, [1, 3, 2])
  t.match(model.propose([1, 2, 3]), { errorCode: ErrorCode.NONE, leaderEpoch: 1 })
  t.strictSame(
    [model.partition.replicas, model.partition.isr],
    [
      [1, 3],
      [1, 3],
    ],
  )
})

t.test('a reassignment is not cancelled while only a new replica is in sync', async (t) => {
  const model = new ControllerModel()
  model.reassign([1, 2])
  model.reassign([3, 4])
  model.propose([1, 2, 4])
  model.fence(1, 2)
  t.equal(model.reassign(null), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  model.heartbeat(2)
  model.propose([4, 2])
  t.equal(model.reassign(null), ErrorCode.NONE)
  t.strictSame(model.partition.removingReplicas, [4])
  model.heartbeat(1)
  model.propose([4, 2, 1])
  t.strictSame(
    [model.partition.replicas, model.partition.isr.toSorted()],
    [
      [1, 2],
      [1, 2],
    ],
  )
})

/** 1, 2 and 3 are being moved to 4, 2 and 3. Only 1 and 4 have the latest records. */
function movingWithoutTwo(): ControllerModel {
  const model = new ControllerModel()
  model.fence(2, 3)
  model.reassign([4, 2, 3])
  model.propose([1, 4])
  return model
}

const assignmentOf = ({ partition }: ControllerModel) => [
  partition.replicas.toSorted(),
  partition.addingReplicas,
  partition.removingReplicas,
]

t.test('a cancellation keeps a new replica that has committed records until enough old ones are in sync', async (t) => {
  const model = movingWithoutTwo()
  t.equal(model.reassign(null), ErrorCode.NONE)
  t.strictSame(assignmentOf(model), [[1, 2, 3, 4], [], [4]])
  model.fence(4)
  t.strictSame(model.roles, [1, [1], [4], []], 'it stays eligible')
  model.heartbeat(2)
  model.propose([1, 2])
  t.strictSame(assignmentOf(model), [[1, 2, 3], [], []])
})

t.test(
  'a cancellation that waits for dead nodes ends with another target, or with a second cancellation',
  async (t) => {
    for (const [target, replicas] of [
      [
        [1, 4, 2],
        [1, 2, 4],
      ],
      [null, [1, 2, 3, 4]],
    ]) {
      const model = movingWithoutTwo()
      model.reassign(null)
      t.equal(model.reassign(target), ErrorCode.NONE)
      t.strictSame(assignmentOf(model), [replicas, [], []])
    }
  },
)

t.test('a cancellation ends at once if the new replica is not eligible, although old ones are dead', async (t) => {
  const model = new ControllerModel()
  model.fence(2, 3)
  model.reassign([4, 2, 3])
  t.equal(model.reassign(null), ErrorCode.NONE)
  t.strictSame(assignmentOf(model), [[1, 2, 3], [], []])
})
