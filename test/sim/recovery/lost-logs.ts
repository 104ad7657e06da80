// The operator's part when a partition waits for a log that the campaign has destroyed.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { findTopics } from '../../../client/admin/topics.ts'
import { describeWaits, endWaits } from '../../../client/admin/waits.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import type { Run } from './faults.ts'

await loadOperatorCalls()

/** Longer than any wait that ends by itself. */
const PATIENCE_MS = 20_000

/** A partition that has lost fewer copies than its min ISR gets no help, and neither does any other kind of wait. */
export async function giveUpLostLogs(run: Run): Promise<void> {
  const { cluster } = run
  await cluster.startAll()
  const exposed = cluster.audits.filter(
    ({ destroyedCopyCount, topic }) => destroyedCopyCount >= topic.minInsyncReplicas,
  )
  if (
    exposed.length === 0 ||
    cluster.countLogged('the log of a partition is missing, and no other replica leads') === 0
  )
    return
  await cluster.simulation.run(PATIENCE_MS)
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
  const names = exposed.map(({ topic }) => topic.name)
  const partitions = (await cluster.runUntilSettled(findTopics(client, names))).flatMap((topic) => topic.partitions)
  const { waits } = await cluster.runUntilSettled(describeWaits(client, partitions))
  for (const wait of waits.filter(({ replicas }) => replicas.some(({ state }) => state === 'missing'))) {
    cluster.note(`the operator gives up the missing logs of ${wait.topic}`)
    run.count('givenUpPartitions')
    await cluster.runUntilSettled(endWaits(client, [wait], PATIENCE_MS))
  }
  client.close()
}
