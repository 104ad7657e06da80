// Makes metadata safe that may be older than the brokers' disks. Every recovery writes its choice through here.
//
//   it may have missed                    so the restore
//   producer ids, epochs and offsets      skips far beyond any that can be in use
//   changes of an ISR                     trusts no replica until the logs are compared (survivor-elections.ts)
//   topics, and changes of retention      holds all deletions until the operator confirms (restore-hold.ts)

import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import {
  GENERATION_OFFSETS,
  generationOf,
  positionOf,
  type RestoreDecision,
  termRecords,
} from '../../../metadata/history.ts'
import type { MetadataImage, PartitionImage } from '../../../metadata/image.ts'
import { brokerRecord, topicRecords } from '../../../metadata/image-records.ts'
import { decodeRecord } from '../../../metadata/records.ts'
import { MetadataReplay } from '../../../metadata/replay.ts'
import { EPOCH_GAP, PRODUCER_ID_GAP } from '../../../metadata/restore-progress.ts'
import { noteFormerIsr } from '../../partitions/former-isrs.ts'
import { NO_LEADER, partitionsOf, RECOVERED } from '../../partitions/partition-change.ts'
import { holdDeletions } from '../../restore-hold.ts'
import { skippedProducerIds } from '../metadata-copy.ts'

/** `generation` is above that of every known state, so that two restores of one backup skip to different numbers. */
export function restoredImage(host: Host, image: MetadataImage, generation: number, restore: RestoreDecision) {
  const gaps = generation - generationOf(positionOf(image))
  if (gaps < 1) throw new Error(`assertion: a restore to generation ${generation} at offset ${image.offset}`)
  const [offset, epoch, timeMs] = [generation * GENERATION_OFFSETS, image.epoch + gaps * EPOCH_GAP, host.clock.now()]
  const term = { id: randomUuid(host.random), priorEndOffset: image.offset + 1, offset, epoch, timeMs, restore }
  const version = image.metadataVersion
  const partitions = [...image.topics.values()].flatMap((topic) => {
    const restored = { ...topic, partitions: topic.partitions.map((one) => restoredPartition(one, gaps)) }
    const decoded = Array.from(topicRecords(version, restored), ({ bytes }) => decodeRecord(bytes))
    return decoded.filter(({ type }) => type === 'PartitionRecord')
  })
  const records = [
    ...termRecords(image, term),
    skippedProducerIds(image, BigInt(gaps) * PRODUCER_ID_GAP),
    ...Array.from(image.brokers.values(), (broker) => brokerRecord(version, { ...broker, fenced: true })),
    ...partitions,
    ...[...partitionsOf(image)].flatMap((ref) => noteFormerIsr(image, ref)),
    ...holdDeletions(image),
  ]
  const replay = new MetadataReplay(image)
  replay.addRecords(records, offset, epoch, timeMs)
  return replay.publish().image
}

function restoredPartition(partition: PartitionImage, gaps: number): PartitionImage {
  const untrusted = { isr: [], eligibleLeaderReplicas: [], lastKnownElr: [], leaderRecoveryState: RECOVERED }
  return {
    ...partition,
    ...(partition.replicas.length > 1 && untrusted),
    leader: NO_LEADER,
    leaderEpoch: partition.leaderEpoch + gaps * EPOCH_GAP,
    partitionEpoch: partition.partitionEpoch + gaps * EPOCH_GAP,
  }
}
