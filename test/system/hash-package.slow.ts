// The XXH3 package fails to load. A file of its own, because a process loads the package only once.

import { createRequire } from 'node:module'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { loadXxhash, xxh3 } from '../../broker/coordinator/group/modern/xxh3.ts'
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

t.test('groups wait while the process is out of files, and use WebAssembly where no binary is prebuilt', async (t) => {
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

  failWith('Cannot find native binding', /@node-rs.xxhash/)
  t.has(await join(), { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
  for (let attempt = 0; attempt < 3000 && !loadXxhash(); attempt++) await setTimeout(10)
  t.has(await join(), { errorCode: ErrorCode.NONE, memberEpoch: 2 })

  extensions['.js'] = loadScript
  const native = createRequire(import.meta.url)('@node-rs/xxhash').xxh3
  // XXH3 has a branch for each of these ranges of length.
  for (const length of [0, 3, 8, 16, 128, 240, 1024, 100_000]) {
    const input = Uint8Array.from({ length }, (_, index) => index * 31)
    t.equal(xxh3(input), native.xxh64(input), `WebAssembly gives the same hash of ${length} bytes`)
  }
})
