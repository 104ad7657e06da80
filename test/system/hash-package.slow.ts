// The XXH3 package fails to load. A file of its own, because a process loads the package only once.

import { createRequire } from 'node:module'
import t from 'tap'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { SimulatedBroker } from '../harness/broker.ts'

const JOIN = {
  groupId: 'readers',
  memberId: 'a',
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 30_000,
  subscribedTopicNames: ['letters'],
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: [],
}

t.test('groups wait while the process is out of files, and join once the package has loaded', async (t) => {
  const world = await SimulatedBroker.start(t, {})
  const client = await world.connect()
  await client.createTopic('letters', 2, {})
  await client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: [JOIN.groupId] })
  await world.simulation.run(1000)

  const { extensions } = createRequire(import.meta.url)
  const loadScript = extensions['.js']
  t.teardown(() => {
    extensions['.js'] = loadScript
  })
  const failWith = (cause, pattern) => {
    extensions['.js'] = (module, path) => {
      if (pattern.test(path)) throw new Error(cause)
      return loadScript(module, path)
    }
  }
  const join = () => client.request('ConsumerGroupHeartbeat', 1, JOIN)

  failWith('EMFILE: too many open files', /xxhash/)
  const detail = 'the package @node-rs/xxhash could not be loaded: the process is out of files or memory'
  const refusal = {
    errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    errorMessage: `The group protocol is unavailable: ${detail}.`,
  }
  t.has(await join(), refusal)
  t.has(await client.request('ShareGroupHeartbeat', 1, { ...JOIN, groupId: 'workers' }), refusal)

  extensions['.js'] = loadScript
  t.has(await join(), { errorCode: ErrorCode.NONE, memberEpoch: 2 })
})
