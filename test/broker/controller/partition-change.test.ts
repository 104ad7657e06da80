// `roles` is [leader, ISR, ELR, last known ELR].

import t from 'tap'
import { recordMaker } from '../../../broker/controller/decision.ts'
import { nextState, quorumSize } from '../../../broker/controller/partitions/partition-change.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ROLLBACK, UNCONFIRMED } from '../../../broker/metadata/restore-progress.ts'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { ControllerModel } from './model.ts'

t.test('a replica that leaves the ISR below min.insync.replicas stays eligible (KIP-966)', async (t) => {
  const model = new ControllerModel()
  model.fence(3)
  t.strictSame(model.roles, [1, [1, 2], [], []])
  model.propose([1])
  t.strictSame(model.roles, [1, [1], [2], []])
  model.fence(1)
  t.strictSame(model.roles, [2, [2], [1], []])
  model.heartbeat(3)
  model.propose([2, 3])
  t.strictSame(model.roles, [2, [2, 3], [], []])
})

t.test('two cores of one node are below min.insync.replicas=2, so a replica that leaves stays eligible', async (t) => {
  const model = new ControllerModel()
  const replicas = [1, brokerIdOf(1, 1), 2]
  const ref = {
    topic: model.image.topics.byName('a'),
    index: 0,
    partition: { ...model.partition, replicas, isr: replicas },
  }
  const change = { leaving: { brokerId: 2, lost: 'unsynced' } }
  t.strictSame(model.run((state) => ({ records: [], response: nextState(state, ref, change) })).lastKnownElr, [2])
})

t.test('min.insync.replicas counts only up to the number of replicas', async (t) => {
  const model = new ControllerModel()
  model.setTopicConfig('min.insync.replicas', '5')
  model.propose([1, 2])
  t.strictSame(model.roles, [1, [1, 2], [3], []])
  model.reassign([1, 2])
  t.strictSame(
    [model.partition.replicas, model.roles],
    [
      [1, 2],
      [1, [1, 2], [], []],
    ],
  )
})

t.test('a change of min.insync.replicas clears the ELR of a leader that has a follower', async (t) => {
  const model = new ControllerModel({ areBrokersMilena: true })
  model.setTopicConfig('min.insync.replicas', '3')
  model.fence(3)
  t.strictSame(model.roles, [1, [1, 2], [3], []])
  model.setTopicConfig('min.insync.replicas', '2')
  t.strictSame(model.roles, [1, [1, 2], [], []])
})

t.test('a leader that is alone keeps its ELR through that change, until it reports', async (t) => {
  const model = new ControllerModel({ areBrokersMilena: true })
  model.fence(3, 2)
  model.setTopicConfig('min.insync.replicas', '1')
  t.strictSame(model.roles, [1, [1], [2], []])
  model.propose([1])
  t.strictSame(model.roles, [1, [1], [], []])
})

t.test("that change clears the ELR of Kafka's brokers, which commit alone without a report", async (t) => {
  const model = new ControllerModel()
  model.fence(3, 2)
  model.setTopicConfig('min.insync.replicas', '1')
  t.strictSame(model.roles, [1, [1], [], []])
})

t.test('without fsyncs that change clears the ELR, unless the partition has no leader', async (t) => {
  const model = new ControllerModel({ areBrokersMilena: true })
  model.setTopicConfig('milena.flush.on.acks.all', 'false')
  model.fence(3, 2)
  model.setTopicConfig('min.insync.replicas', '1')
  t.strictSame(model.roles, [1, [1], [], []])
  model.fence(1)
  model.setTopicConfig('min.insync.replicas', '2')
  t.strictSame(model.roles, [-1, [], [1], [1]])
})

t.test(
  'a new incarnation leaves leadership and the ISR at once, and the ELR after a crash (KAFKA-18106)',
  async (t) => {
    const model = new ControllerModel()
    model.register(1)
    t.strictSame(model.roles, [2, [2, 3], [], []])
    t.equal(model.epochOf(1), BigInt(model.image.offset), 'the broker epoch is the offset of the registration')
    model.register(2, 'clean stop')
    t.strictSame(model.roles, [3, [3], [2], []])
    model.restart(3)
    t.strictSame(model.roles, [-1, [], [2], [3]], 'the crashed leader waits for the replica that stopped cleanly')
    model.heartbeat(2)
    t.strictSame(model.roles, [2, [2], [], [3]])
  },
)

t.test('when all have crashed the last known leader is elected', async (t) => {
  const model = new ControllerModel()
  model.fence(1, 2, 3)
  model.restart(1)
  model.restart(2)
  t.strictSame(model.roles, [-1, [], [3], [3, 2]])
  model.restart(3)
  t.strictSame([model.roles, model.partition.leaderRecoveryState], [[3, [3], [], [2]], 0])
})

t.test('a replica with a wiped disk is not elected', async (t) => {
  const model = new ControllerModel()
  model.fence(1, 2, 3)
  model.restart(3, 'wipe')
  model.restart(1)
  t.strictSame(model.roles, [-1, [], [2], []])
  model.restart(2)
  t.strictSame(model.roles, [2, [2], [], []], 'the eligible replica is, even after a crash')

  const old = new ControllerModel({ hasElr: false })
  old.fence(1, 2, 3)
  t.strictSame(old.roles, [-1, [3], [], []], 'without the ELR the ISR keeps its last member')
  old.restart(3, 'wipe')
  old.restart(3, 'clean stop')
  t.strictSame(old.roles, [-1, [], [], []])
})

t.test('a leader that crashed is elected again if its successor turns out to be wiped', async (t) => {
  const model = new ControllerModel()
  model.fence(3)
  model.restart(1)
  t.strictSame(model.roles, [2, [2], [], [1]])
  model.restart(2, 'wipe')
  t.strictSame(model.roles, [1, [1], [], []])
})

t.test('a replica that crashed is forgotten once the high watermark can advance without it', async (t) => {
  const model = new ControllerModel()
  model.propose([1, 2])
  model.restart(1)
  model.propose([2, 3])
  t.strictSame(model.roles, [2, [2, 3], [], []])
  model.restart(3)
  t.strictSame(model.roles, [2, [2], [], [3]])
  model.setTopicConfig('min.insync.replicas', '1')
  model.restart(2, 'wipe')
  t.strictSame(model.roles, [-1, [], [], []])
})

t.test('with unclean.leader.election.enable a replica that lags is elected, as recovering', async (t) => {
  const model = new ControllerModel()
  model.setTopicConfig('unclean.leader.election.enable', 'true')
  model.propose([1, 2])
  model.fence(2, 1)
  t.strictSame([model.roles, model.partition.leaderRecoveryState], [[3, [3], [], []], 1])
  t.equal(model.propose([3], { leaderRecoveryState: 1 }).leaderRecoveryState, 1)
  t.equal(model.propose([3]).leaderRecoveryState, 0)
})

t.test('a stopping leader is fenced once all other brokers have seen its successor', async (t) => {
  const model = new ControllerModel()
  t.equal(model.heartbeat(1, true).shouldShutDown, false)
  t.strictSame(model.roles, [2, [2, 3], [], []])
  for (const id of [2, 3, 4]) {
    t.equal(model.heartbeat(1, true).shouldShutDown, false)
    model.heartbeat(id)
  }
  t.match(model.heartbeat(1, true), { shouldShutDown: true, isFenced: true })
  t.equal(model.heartbeat(1).isFenced, true, 'a late heartbeat does not unfence it')
})

t.test('a silent broker delays a controlled shutdown for a limited time', async (t) => {
  const model = new ControllerModel()
  model.heartbeat(1, true)
  await model.simulation.run(3000)
  t.equal(model.heartbeat(1, true).shouldShutDown, true)
})

const PAIR = { areBrokersMilena: true, replicas: [1, 2], minInsyncReplicas: 1 }

t.test('the only controller stays eligible if it stops while the other replica is out of sync', async (t) => {
  const model = new ControllerModel(PAIR)
  model.isExternal = false
  model.restart(2)
  model.heartbeat(1, true)
  t.strictSame(model.roles.slice(0, 3), [2, [2], [1]])
  model.register(1, 'clean stop')
  t.strictSame(model.roles.slice(0, 3), [2, [2], [1]])
})

t.test('while the metadata is rolled back, a removed replica of two is given up at once', async (t) => {
  const model = new ControllerModel(PAIR)
  const config = { resourceType: RESOURCE.broker, resourceName: '', name: UNCONFIRMED, value: ROLLBACK }
  model.run(({ image }) => ({ records: [recordMaker(image)('ConfigRecord', config)], response: null }))
  model.fence(2)
  t.strictSame(model.roles, [1, [1], [], []])
})

t.test('one of two replicas is a quorum only with the ELR and min.insync.replicas=1', async (t) => {
  const sizeIn = ({ image, partition }, minInsyncReplicas) => quorumSize(image, partition, { minInsyncReplicas })
  t.equal(sizeIn(new ControllerModel(PAIR), 1), 1)
  t.equal(sizeIn(new ControllerModel(PAIR), 2), 2)
  t.equal(sizeIn(new ControllerModel({ ...PAIR, hasElr: false }), 1), 2)
  t.equal(sizeIn(new ControllerModel(), 1), 2)
})

t.test('replicas that are being added count in a quorum only while they are eligible', async (t) => {
  const model = new ControllerModel({ areBrokersMilena: true })
  model.restart(5)
  model.reassign([2, 4, 5])
  const sizeOf = (fields) => quorumSize(model.image, { ...model.partition, ...fields }, { minInsyncReplicas: 2 })
  t.equal(sizeOf({}), 2)
  t.equal(sizeOf({ isr: [1, 2, 3, 4] }), 3)
  t.equal(sizeOf({ isr: [1], lastKnownElr: [4, 5] }), 3)
  for (const id of [4, 5, 3, 2, 1]) model.register(id)
  const [lastLeader] = model.partition.lastKnownElr
  const [first, second] = [1, 2, 3].filter((id) => id !== lastLeader).sort((a, b) => a - b)
  for (const id of [4, 5, first]) model.heartbeat(id)
  t.equal(model.partition.leader, -1, 'one old replica and two empty ones are no quorum')
  model.fence(4, 5)
  model.heartbeat(second)
  t.equal(model.partition.leader, first, 'two old replicas are one')
})

for (const target of [
  [1, 3],
  [1, 2, 3],
]) {
  t.test(`one of two replicas is elected after a power failure while they are reassigned to ${target}`, async (t) => {
    const model = new ControllerModel({ replicas: [1, 2], areBrokersMilena: true })
    model.reassign(target)
    for (const id of [3, 2, 1]) model.register(id)
    const survivor = model.partition.lastKnownElr.at(-1)
    t.equal(model.partition.lastKnownElr.length, 2)
    model.heartbeat(3)
    t.equal(model.partition.leader, -1, 'the new replica is not elected')
    model.heartbeat(survivor)
    t.equal(model.partition.leader, survivor)
  })
}
