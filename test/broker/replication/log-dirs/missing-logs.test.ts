// Which replicas wait for a log whose folder is gone from a directory that is still there.

import t from 'tap'
import { MissingLogs } from '../../../../broker/replication/log-dirs/missing-logs.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { defaultLogConfig } from '../../../../storage/log/log-config.ts'
import { append, DIRECTORY, openDirectory, TOPIC_ID } from '../../../storage/logs.ts'

async function isAwaited(replicas: number[], isControllerKafka: boolean): Promise<boolean> {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const former = openDirectory(node)
  append(former.openLog('topic', TOPIC_ID, 0, defaultLogConfig))
  await simulation.complete(former.close(1))
  node.restart().disk.removeDirectory(DIRECTORY)
  const directory = openDirectory(node)
  const missing = new MissingLogs({
    nodeId: 1,
    host: node.host,
    directories: [directory],
    assign() {},
    isRestored: () => false,
    isControllerKafka: () => isControllerKafka,
  })
  const directories = replicas.map(() => directory.directoryId)
  const elrs = { eligibleLeaderReplicas: [], lastKnownElr: [] }
  const partitions = [{ leader: -1, replicas, directories, isr: [1], addingReplicas: [], ...elrs }]
  const topic = { name: 'topic', id: TOPIC_ID, partitions }
  missing.examine(topic, 0, directory)
  return !missing.admits(topic, 0)
}

t.test('a sole replica does not begin empty, under any controller', async (t) => {
  t.ok(await isAwaited([1], false))
  t.ok(await isAwaited([1], true))
})

t.test("one of several replicas does under Kafka's controllers, which would otherwise wait for it", async (t) => {
  t.ok(await isAwaited([1, 2], false))
  t.notOk(await isAwaited([1, 2], true))
})
