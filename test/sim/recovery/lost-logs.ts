// The operator's part beyond the model of faults, where a partition may wait for a log that has been destroyed.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { listTopics } from '../../../client/admin/topics.ts'
import { describeWaits, endWaits } from '../../../client/admin/waits.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { retry, whyNotInSync } from '../cluster/campaign.ts'
import type { Run } from './faults.ts'

await loadOperatorCalls()

/** Longer than any wait that ends by itself. */
const PATIENCE_MS = 20_000

export async function giveUpLostLogs(run: Run): Promise<void> {
  const { cluster } = run
  const { simulation } = cluster
  await cluster.startAll()
  const endMs = simulation.nowMs + PATIENCE_MS
  await retry(cluster, async () => (simulation.nowMs < endMs ? await whyNotInSync(cluster) : undefined))
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
  const topics = await cluster.runUntilSettled(listTopics(client, { includeInternal: true }))
  const partitions = topics.flatMap((topic) => topic.partitions)
  const { waits } = await cluster.runUntilSettled(describeWaits(client, partitions))
  for (const wait of waits.filter(({ replicas }) => replicas.some(({ state }) => state === 'missing'))) {
    cluster.note(`the operator gives up the missing logs of ${wait.topic}`)
    run.count('givenUpPartitions')
    await cluster.runUntilSettled(endWaits(client, [wait], PATIENCE_MS))
  }
  client.close()
}
