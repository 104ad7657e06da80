// What the operator does after a loss of the metadata, from stopping the nodes to the confirmation.

import { loadOperatorCalls } from '../../../../broker/api/handlers/cluster/milena-call.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { UNCONFIRMED } from '../../../../broker/metadata/restore-progress.ts'
import { findTopics } from '../../../../client/admin/topics.ts'
import { describeWaits, endWaits } from '../../../../client/admin/waits.ts'
import { WireClient } from '../../../../client/connection/wire-client.ts'
import { readMetaProperties } from '../../../../storage/directory/meta-properties.ts'
import { type Choices, retry, whyNotInSync } from '../../cluster/campaign.ts'
import { configure } from '../../tiered/topics.ts'
import type { RecordAudit } from '../record-audit.ts'
import { useCommand } from './command.ts'
import { type Incident, replaceDisks } from './losses.ts'
import { followProcedures } from './procedures.ts'
import { FIRST_DISK, pass, type Run, stop, tryStart } from './run.ts'

// A broker imports these on demand, which a simulation cannot wait for.
await loadOperatorCalls()

/** For how long the operator watches a partition without a leader. */
const PATIENCE_MS = 2000

/** All nodes are down at the call. */
export const OPERATORS: Choices<(run: Run, incident: Incident) => Promise<unknown>> = {
  command: [2, (run, incident) => useCommand(run, incident, 0)],
  interruptedCommand: [2, (run, incident) => useCommand(run, incident, run.random.between(1, 3))],
  commandWithoutNode: [1, commandWithoutNode],
  procedures: [2, proceduresFirst],
}

async function commandWithoutNode(run: Run, incident: Incident): Promise<void> {
  const { cluster, random } = run
  const { unawareIds } = incident
  const ids = cluster.replaceableNodeIds
  // Some node that knows of the loss must be left.
  const absentId = random.pick(ids.filter((id) => ids.some((other) => other !== id && !unawareIds.has(other))))
  const others = cluster.nodeIds.filter((id) => id !== absentId)
  incident.absentId = absentId
  const plan = await useCommand(run, incident, 0)
  // A start has recovered the metadata by itself, so the command has given up no copy. The absent node would rightly
  // refuse that metadata if its copy is newer. The command names that node, and the operator fetches its copy.
  if (plan?.isNeeded === false && plan.missingIds.includes(absentId)) {
    incident.absentId = undefined
    run.count('fetchedLateCopy')
    await useCommand(run, incident, 0)
  }
  await tryStart(run, others)
  await pass(run, 2000)
}

async function proceduresFirst(run: Run, incident: Incident): Promise<void> {
  if (await followProcedures(run, incident)) return
  run.count('refusedProcedures')
  await stop(run, run.cluster.nodeIds)
  await useCommand(run, incident, 0)
}

/** Empties the nodes that have founded or joined a new cluster. All nodes are down. */
export function emptyStrangers(run: Run, clusterId: string): void {
  for (const id of run.cluster.nodeIds) {
    const found = readMetaProperties(run.cluster.node(id).restart().disk, FIRST_DISK)
    if (found !== null && found.clusterId !== clusterId) replaceDisks(run, id)
  }
}

/** The audits of the partitions that the metadata has where their records were written. */
export async function knownAudits({ cluster }: Run): Promise<RecordAudit[]> {
  const client = await cluster.connect(1)
  const { topics } = await client.request('Metadata', 12, { topics: null, allowAutoTopicCreation: false })
  client.close()
  return cluster.audits.filter(({ topic: { id, replicas } }) => {
    return topics.find(({ topicId }) => topicId === id)?.partitions[0]?.replicaNodes.join() === replicas.join()
  })
}

/** Waits for full ISRs. Only a partition whose records may be lost, or are elsewhere, gets an unclean election. */
export async function awaitPartitions(run: Run, mayBeLost: (audit: RecordAudit) => boolean): Promise<void> {
  const { cluster, workload } = run
  const sinceMs = cluster.simulation.nowMs
  const whole = (await knownAudits(run)).filter((audit) => !mayBeLost(audit)).map(({ topic }) => topic.name)
  await retry(cluster, async () => {
    const reason = await whyNotInSync(cluster)
    if (reason === undefined || cluster.simulation.nowMs < sinceMs + PATIENCE_MS) return reason
    for (const { topic, leaderId } of await cluster.partitions()) {
      if (leaderId >= 0 || whole.includes(topic)) continue
      cluster.note(`the operator gives up the records of ${topic}`)
      run.count('givenUpPartitions')
      workload.checkOffsets()
      workload.givenUp.add(topic)
      await cluster.runUntilSettled(electUncleanly(run, topic))
    }
    return reason
  })
}

/** As `milena cluster elect --unclean`. */
async function electUncleanly({ cluster }: Run, topic: string): Promise<void> {
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap, timeoutMs: 5000 })
  const [found] = await findTopics(client, [topic])
  await endWaits(client, (await describeWaits(client, found!.partitions)).waits, 5000)
  client.close()
}

export async function confirm({ cluster, workload }: Run): Promise<void> {
  for (const { topic } of await cluster.partitions()) {
    const configs = workload.raisedLimits.get(topic)
    if (configs !== undefined) await configure(cluster, RESOURCE.topic, topic, configs)
  }
  cluster.note('the restore is confirmed')
  await configure(cluster, RESOURCE.broker, '', { [UNCONFIRMED]: null })
}
