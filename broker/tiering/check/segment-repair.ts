// Puts a lost segment of a tier back from the leader's disk. The head holds the checksums of all blocks, so a segment
// whose head is the same is the same object, and every manifest and restore point that refers to it is whole again.

import { releaseAll } from '../../../host/memory/slab.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { bool, int32, string, versions } from '../../../protocol/schema.ts'
import { payFor } from '../../../storage/remote/bucket-reader.ts'
import { type Extent, parseObjectName, partitionKey, prefixOf } from '../../../storage/remote/manifest.ts'
import { buildSegment } from '../../../storage/remote/segment-builder.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { pointBudget } from '../state/tables.ts'
import type { Fault } from './point-parts.ts'

/** `extent` is JSON. */
const UploadSegmentAgain = privateCall(
  'UploadSegmentAgain',
  versions(0, 0, { flexible: 0 }),
  { topicId: string(), index: int32(), extent: string() },
  { isUploaded: bool() },
)
const TIMEOUT_MS = 300_000

/** Resolves to whether the leader has uploaded the segment. */
export async function requestSegment({ calls, metadata }: TieringContext, fault: Fault): Promise<boolean> {
  const [topicId = '', index] = fault.partitionKey.split('/')
  const topic = metadata.image.topics.byId(topicId)
  if (topic === undefined || fault.segment === undefined) return false
  const request = { topicId, index: Number(index), extent: JSON.stringify(fault.segment) }
  const call = { ...UploadSegmentAgain, lane: UploadSegmentAgain.name, mayBeRelayed: false }
  return (await calls.toLeader(topic.name, request.index, call, request, TIMEOUT_MS))?.isUploaded === true
}

export function serveSegmentRepairs(context: TieringContext, replicas: Pick<ReplicaManager, 'partitionById'>): void {
  context.calls.serve(UploadSegmentAgain, async ({ topicId, index, extent }) => {
    const partition = replicas.partitionById(topicId, index)
    if (!partition?.isLeader) return { isUploaded: false }
    try {
      return { isUploaded: await context.uploads.run(() => uploadAgain(context, partition, JSON.parse(extent))) }
    } catch (error) {
      const fields = { partition: `${partition.topic}-${index}`, error: messageOf(error) }
      context.host.logger.error('a segment that the bucket has lost cannot be uploaded again', fields)
      return { isUploaded: false }
    }
  })
}

async function uploadAgain(context: TieringContext, { log, topicId, index }: Partition, extent: Extent) {
  const { host, config, store, ownership, uploadQuota } = context
  if (extent.baseOffset < log.logStartOffset || parseObjectName(extent.name) === null) return false
  const segment = await buildSegment(log, host.slabs, extent.baseOffset, extent.endOffset, pointBudget(host).next)
  const isSame = segment?.head.length === extent.headSize && crc32c(segment.head) === extent.headCrc
  if (isSame) {
    await payFor(segment.size, uploadQuota, config.get('remote.log.manager.copy.max.bytes.per.second'), host)
    await ownership.verify()
    await store.put(prefixOf(partitionKey(topicId, index)) + extent.name, [segment.head, ...segment.blocks])
  }
  releaseAll(segment?.blocks ?? [])
  return isSame
}
