// The archive comes back beside itself, while its producer goes on, the bucket fails and nodes crash.

import { strict as assert } from 'node:assert'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { restoreTopic } from '../../../client/admin/backups.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { retry, whyNotInSync } from '../cluster/campaign.ts'
import { flakyBucket } from '../tiered/bucket-faults.ts'
import { crashDuringDownload } from '../tiered/disaster.ts'
import { ARCHIVE, checkArchive } from './archive.ts'
import type { BackupStage } from './workload.ts'

await loadOperatorCalls()

const NAME = 'archive-again'

export async function restoreArchive({ cluster, audit }: BackupStage): Promise<void> {
  await retry(cluster, () => whyNotInSync(cluster))
  // A fault may have reassigned the archive to another number of replicas.
  const { replicas } = (await cluster.partitions()).find(({ topic }) => topic === ARCHIVE)!
  const savedCount = audit.saved(ARCHIVE, 0)?.endOffset ?? 0
  const client = new WireClient(cluster.clientHost, { bootstrap: [{ host: cluster.machine(1), port: 9092 }] })
  const request = { topic: ARCHIVE, name: NAME, point: null, acceptsGaps: false, validateOnly: false }
  await cluster.runUntilSettled(restoreTopic(client, request))
  client.close()
  await crashDuringDownload(cluster, flakyBucket({ cluster, random: cluster.simulation.random }))
  const count = await checkArchive(cluster, NAME)
  assert.ok(count >= savedCount, `the topic is served with ${count} of its ${savedCount} records`)
  await retry(cluster, async () => {
    const { isr } = (await cluster.partitions()).find(({ topic }) => topic === NAME)!
    return isr.length === replicas.length ? undefined : `${NAME} has the replicas ${isr}, and not ${replicas.length}`
  })
  assert.equal(await checkArchive(cluster, NAME), count)
}
