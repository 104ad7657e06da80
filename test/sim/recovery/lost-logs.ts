// The operator's part when a partition waits for a log that the campaign has destroyed.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { describeTopicConfigs } from '../../../client/admin/configs.ts'
import { findTopics, listTopics } from '../../../client/admin/topics.ts'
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
  if (cluster.countLogged('the log of a partition is missing, and no other replica leads') === 0) return
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
  const names = await cluster.runUntilSettled(exposedTopics(run, client))
  if (names.length === 0) return client.close()
  await cluster.simulation.run(PATIENCE_MS)
  const partitions = (await cluster.runUntilSettled(findTopics(client, names))).flatMap((topic) => topic.partitions)
  const { waits } = await cluster.runUntilSettled(describeWaits(client, partitions))
  for (const wait of waits.filter(({ replicas }) => replicas.some(({ state }) => state === 'missing'))) {
    cluster.note(`the operator gives up the missing logs of ${wait.topic}`)
    run.count('givenUpPartitions')
    await cluster.runUntilSettled(endWaits(client, [wait], PATIENCE_MS))
  }
  client.close()
}

/** The names of the topics that have lost at least min ISR copies. Each topic has one partition. */
async function exposedTopics({ cluster, replacedDiskIds }: Run, client: WireClient): Promise<string[]> {
  const topics = await listTopics(client, { includeInternal: true })
  const configs = await describeTopicConfigs(
    client,
    topics.map(({ name }) => name),
  )
  const exposed = topics.filter(({ name, partitions }) => {
    const audit = cluster.audits.find(({ topic }) => topic.name === name)
    if (audit !== undefined) return audit.destroyedCopyCount >= audit.topic.minInsyncReplicas
    // An internal topic has no audit, and loses a copy only with a whole disk.
    const { replicas } = partitions[0]!
    const minimum = Number(configs.get(name)!.find((config) => config.name === 'min.insync.replicas')!.value)
    return replacedDiskIds.filter((id) => replicas.includes(id)).length >= Math.min(minimum, replicas.length)
  })
  return exposed.map(({ name }) => name)
}
