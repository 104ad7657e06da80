// Fetches and periodic checks skip idle partitions, and still learn of every change. The tests share three brokers.

import t from 'tap'
import { OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../../../protocol/acl.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { createReplicated, Nodes } from '../../../harness/nodes.ts'

const nodes = await Nodes.start(3, {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
})
const { simulation } = nodes
const admin = await nodes.connect(1)
const replicaOf = (topic: string, id = 1) => nodes.services(id).replicas.partition(topic, 0)!
const at = (topic: string, offset: number) => ({
  topic,
  partitions: [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 10_000 }],
})

/** Creates topics with one record each, and a consumer's session in which all are idle. Returns its next fetch. */
async function idleSession(...names: string[]) {
  for (const name of names) {
    await createReplicated(admin, name, [1, 2, 3])
    await admin.produce(name, batchOf(['first']))
  }
  await simulation.run(1500)
  const client = await nodes.connect(1)
  const session = { sessionId: 0, sessionEpoch: 0 }
  const fetch = async (topics = [], maxWaitMs = 200) => {
    const response = await client.send('Fetch', 11, { ...session, maxWaitMs, minBytes: 1, isolationLevel: 1, topics })
    session.sessionId = response.sessionId
    session.sessionEpoch++
    return response.responses.map(({ topic, partitions }) => ({ topic, ...partitions[0] }))
  }
  await simulation.complete(fetch(names.map((name) => at(name, 1))))
  await simulation.complete(fetch())
  return fetch
}

/** Collects the stacks with which the fetch path and the periodic checks look at the topic's replicas. */
function recordVisits(topic: string): string[] {
  const visits: string[] = []
  for (const { log } of [1, 2, 3].map((id) => replicaOf(topic, id))) {
    for (const name of ['logEndOffset', 'writtenEndOffset', 'highWatermark']) {
      const get = () => {
        const stack = new Error().stack!
        if (/(?<!test\/)broker\/(data\/fetch|replication)\//.test(stack)) visits.push(stack)
        return Reflect.get(Object.getPrototypeOf(log), name, log)
      }
      Object.defineProperty(log, name, { get })
    }
  }
  return visits
}

await t.test('nobody visits an idle partition beside a busy one, and its followers count as caught up', async (t) => {
  const fetch = await idleSession('idle', 'busy')
  simulation.verifies = false
  const visits = recordVisits('idle')
  for (let offset = 1; offset <= 10; offset++) {
    await admin.produce('busy', batchOf(['next']))
    t.match(await simulation.complete(fetch([at('busy', offset)])), [{ topic: 'busy' }])
    await simulation.run(200)
  }
  t.same(visits, [])
  for (const { caughtUpMs } of replicaOf('idle').leader!.isr.followers) t.ok(caughtUpMs > simulation.nowMs - 500)
  await admin.request('DeleteTopics', 5, { topicNames: ['busy'], timeoutMs: 1000 })
  await admin.produce('idle', batchOf(['next']))
  t.ok(visits.length > 0)
  await admin.request('DeleteTopics', 5, { topicNames: ['idle'], timeoutMs: 1000 })
  simulation.verifies = true
})

const denyReading = (resourceName: string) => {
  const pattern = { resourceType: RESOURCE_TYPE.topic, resourceName, resourcePatternType: PATTERN_TYPE.literal }
  const entry = { principal: 'User:*', host: '*', operation: OPERATION.read, permissionType: PERMISSION.deny }
  return admin.request('CreateAcls', 2, { creations: [{ ...pattern, ...entry }] })
}

const CHANGES = {
  'a record': {
    change: (name: string) => admin.produce(name, batchOf(['next']), { acks: 1 }),
    expected: { errorCode: ErrorCode.NONE, highWatermark: 2n, lastStableOffset: 2n },
  },
  'a new log start offset': {
    change: (name: string) => {
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: 1n }] }]
      return admin.request('DeleteRecords', 2, { topics, timeoutMs: 5000 })
    },
    expected: { errorCode: ErrorCode.NONE, logStartOffset: 1n },
  },
  'a new leader': {
    change: (name: string) => {
      const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [2, 3] }] }]
      return admin.request('AlterPartitionReassignments', 0, { topics, timeoutMs: 5000 })
    },
    expected: { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER },
  },
  'the deletion of the topic': {
    change: (name: string) => admin.request('DeleteTopics', 5, { topicNames: [name], timeoutMs: 5000 }),
    expected: { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
  },
  'a revoked permission': { change: denyReading, expected: { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED } },
}

for (const [index, [what, { change, expected }]] of Object.entries(CHANGES).entries()) {
  await t.test(`${what} reaches an idle session, both during a fetch and between two`, async (t) => {
    const [during, between] = [`during${index}`, `between${index}`]
    const waiting = (await idleSession(during))([], 1000)
    await simulation.run(50)
    await change(during)
    t.has(await simulation.complete(waiting), [expected])
    const fetch = await idleSession(between)
    await change(between)
    await simulation.run(500)
    t.has(await simulation.complete(fetch()), [expected])
  })
}

await t.test('a record that is committed only after a further fetch has begun reaches an idle session', async (t) => {
  const fetch = await idleSession('slow')
  nodes.node(3).pause()
  await admin.produce('slow', batchOf(['next']), { acks: 1 })
  const waiting = fetch([], 1000)
  await simulation.run(100)
  nodes.node(3).resume()
  t.has(await simulation.complete(waiting), [{ highWatermark: 2n }])
})

await t.test("a follower's session states its offset again after a late fetch from a lower one", async (t) => {
  await idleSession('late')
  const [follower] = replicaOf('late').leader!.isr.followers
  const request = { replicaId: follower.brokerId, maxWaitMs: 0, minBytes: 0, isolationLevel: 0 }
  await admin.request('Fetch', 11, { ...request, topics: [at('late', 0)] })
  await simulation.run(1000)
  t.equal(follower.endOffset, 1)
})

await t.test('the periodic checks visit an idle partition for as long as its follower is silent', async (t) => {
  await idleSession('silent')
  const isVisited = () => nodes.services(1).replicas.active.list().includes(replicaOf('silent'))
  t.notOk(isVisited())
  nodes.node(3).pause()
  await simulation.run(1550)
  t.ok(isVisited())
  nodes.node(3).resume()
  await simulation.run(3000)
  t.notOk(isVisited())
})

await t.test('a follower whose idle log fails leaves the ISR, although its session goes on', async (t) => {
  await idleSession('failing')
  replicaOf('failing', 3).log.goOffline(new Error('the disk has failed'))
  await simulation.run(3000)
  t.same(replicaOf('failing').leader!.isr.members, [1, 2])
})
