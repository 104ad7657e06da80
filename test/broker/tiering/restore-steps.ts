// What the tests of restored topics and of restores on several nodes share.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { topicsToDownload } from '../../../broker/metadata/restore-progress.ts'
import { callBackups, restoreTopic } from '../../../client/admin/backups.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { type TieredCluster, TOPIC } from './harness.ts'

await loadOperatorCalls()

export const adminOf = ({ nodes }: TieredCluster) => nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' })
export const imageOf = ({ nodes }: TieredCluster) => nodes.services(1).metadata.image

export const ask = (cluster: TieredCluster, kind: string) =>
  cluster.nodes.simulation.complete(callBackups(adminOf(cluster), kind))

export function beginRestore(cluster: TieredCluster, name: string, options = {}, client = adminOf(cluster)) {
  const request = { topic: TOPIC, name, point: null, acceptsGaps: false, validateOnly: false, ...options }
  return cluster.nodes.simulation.complete(restoreTopic(client, request))
}

export const untilServed = (cluster: TieredCluster) =>
  cluster.until(() => topicsToDownload(imageOf(cluster)).length === 0, 30_000)

/** The committed records, as `OFFSET=VALUE` without the value's padding. */
export function recordsOf(cluster: TieredCluster, topic: string, partition = 0): Promise<string[]> {
  const read = async () => {
    const records = []
    const options = { partitions: [partition], isolation: 'read_committed' } as const
    for await (const { offset, value } of readRecords(adminOf(cluster), topic, options)) {
      records.push(`${offset}=${String(Buffer.from(value!)).split('.', 1)}`)
    }
    return records
  }
  return cluster.nodes.simulation.complete(read())
}

/** Appends a record to a producer's transaction, or the marker that `value` names. */
export function transact({ partition, nodes }: TieredCluster, producerId: bigint, value: string, baseSequence = 0) {
  const producer = { producerId, producerEpoch: 0, timestamp: nodes.node(1).wallClockMs() }
  const records = [{ key: null, value: Buffer.from(value) }]
  const batch =
    value === 'commit' || value === 'abort'
      ? buildEndTransactionBatch(producer, value, 0)
      : buildBatch({ ...producer, baseSequence, transactional: true, records })
  const { errorMessage, errorCode } = partition!.appendAsLeader(batch, 'coordinator')
  if (errorCode !== 0) throw new Error(errorMessage)
}

/** Downloads of records wait until the returned function is called. */
export function stallDownloads({ bucket }: TieredCluster): () => void {
  const hidden = [...bucket.objects].filter(([key]) => /\.(segment|pack)$/.test(key))
  for (const [key] of hidden) bucket.objects.delete(key)
  return () => {
    for (const [key, bytes] of hidden) bucket.objects.set(key, bytes)
  }
}
