// What a single node leaves in its metadata log, which Kafka may open next.

import t from 'tap'
import { GROUP_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'

await t.test('a clean stop leaves the coordinators without a leader, so that Kafka loads them once', async (t) => {
  const nodes = await Nodes.start(1, {})
  const topics = ['t', GROUP_TOPIC, TRANSACTION_TOPIC, SHARE_TOPIC]
  const client = await nodes.connect(1)
  for (const name of topics) await createReplicated(client, name, [1])
  const leaders = () => topics.map((name) => nodes.services(1).metadata.image.topics.partition(name, 0).leader)
  await nodes.stop(1)
  t.strictSame(leaders(), [1, -1, -1, -1])
  await nodes.start(1, {})
  t.strictSame(leaders(), [1, 1, 1, 1])
})
