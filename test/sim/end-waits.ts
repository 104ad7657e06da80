// What `milena cluster elect --unclean` does, for the partitions of a simulated cluster that wait for absent replicas.

import { loadOperatorCalls } from '../../broker/api/handlers/cluster/milena-call.ts'
import { listTopics } from '../../client/admin/topics.ts'
import { describeWaits, endWaits, hasCandidate } from '../../client/admin/waits.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import { ClientError } from '../../client/errors.ts'
import type { FaultyCluster } from './faulty-cluster.ts'

await loadOperatorCalls()

const LIMIT_MS = 4000

/** Resolves to the number of partitions that are served again, which is 0 if the cluster does not respond. */
export async function endWaitsOf(cluster: FaultyCluster, topics: readonly string[]): Promise<number> {
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap, timeoutMs: LIMIT_MS })
  const end = async () => {
    const partitions = (await listTopics(client)).flatMap((topic) =>
      topics.includes(topic.name) ? topic.partitions : [],
    )
    const { waits } = await describeWaits(client, partitions)
    return (await endWaits(client, waits.filter(hasCandidate), LIMIT_MS)).elected.length
  }
  try {
    return await cluster.runUntilSettled(end())
  } catch (error) {
    if (error instanceof ClientError) return 0
    throw error
  } finally {
    client.close()
  }
}
