// The XXH3 package fails to load. A file of its own, because a process loads the package only once.

import { createRequire } from 'node:module'
import t from 'tap'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { World } from './harness.ts'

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

t.test('a heartbeat gets an error while the hash package cannot be loaded, and succeeds once it can', async (t) => {
  const world = await World.start(t, {})
  const client = await world.connect()
  await client.createTopic('letters', 2, {})
  await client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: [JOIN.groupId] })
  await world.simulation.run(1000)

  const { extensions } = createRequire(import.meta.url)
  const loadScript = extensions['.js']
  t.teardown(() => {
    extensions['.js'] = loadScript
  })
  const failures = [
    ['EMFILE: too many open files', ErrorCode.COORDINATOR_NOT_AVAILABLE, 'the process is out of files or memory'],
    ['Cannot find native binding', ErrorCode.UNKNOWN_SERVER_ERROR, 'it has no build for this platform'],
  ] as const
  for (const [cause, errorCode, reason] of failures) {
    extensions['.js'] = (module, path) => {
      if (path.includes('xxhash')) throw new Error(cause)
      return loadScript(module, path)
    }
    const detail = `the package @node-rs/xxhash could not be loaded: ${reason}`
    const errorMessage = `The group protocol is unavailable: ${detail}.`
    t.has(await client.request('ConsumerGroupHeartbeat', 1, JOIN), { errorCode, errorMessage })
    t.has(await client.request('ShareGroupHeartbeat', 1, { ...JOIN, groupId: 'workers' }), { errorCode, errorMessage })
  }

  extensions['.js'] = loadScript
  t.has(await client.request('ConsumerGroupHeartbeat', 1, JOIN), { errorCode: ErrorCode.NONE, memberEpoch: 2 })
})
