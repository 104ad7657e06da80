// partition.metadata: the topic id of the partition whose directory it lies in. Source: PartitionMetadataFile
// (KIP-516).
//
//   version: 0
//   topic_id: ePSQjlhTTsyjmeh43SPfJg

import { type Disk, fileSize } from '../../host/disk.ts'
import { readTextFile, writeFile } from '../checkpoint.ts'
import { join, LOG_SUFFIX, PARTITION_METADATA } from '../file-names.ts'

export function topicIdText(topicId: string): string {
  return `version: 0\ntopic_id: ${topicId}`
}

/**
 * Returns null if the file is missing or incomplete, as after a crash right after its creation. The journal then holds
 * the log's durable records.
 */
export function readTopicId(disk: Disk, directory: string): string | null {
  const path = join(directory, PARTITION_METADATA)
  const text = readTextFile(disk, path)
  if (text === null) return null
  const found = /^version: 0\r?\ntopic_id: ([\w-]{22})\s*$/.exec(text)
  return found?.[1] ?? null
}

/**
 * Whether the log in a directory belongs to the topic. A log without an id does if it was ever fsynced, because the id
 * was fsynced with it. Before that its records are in the journal, and any here may be left over from another topic.
 */
export function isOfTopic(disk: Disk, directory: string, topicId: string, wasSynced: boolean): boolean {
  const found = readTopicId(disk, directory)
  if (found !== null || wasSynced) return found === null || found === topicId
  return disk
    .list(directory)
    .every(({ name }) => !name.endsWith(LOG_SUFFIX) || fileSize(disk, join(directory, name)) === 0)
}

/** The log's first fsync covers the file, so that creating thousands of partitions does not wait for the disk. */
export function writeTopicId(disk: Disk, directory: string, topicId: string): void {
  const path = join(directory, PARTITION_METADATA)
  const part = `${path}.tmp`
  try {
    // Written atomically: Kafka does not start with an empty file, which a kill could leave.
    writeFile(disk, part, topicIdText(topicId))
    disk.rename(part, path)
  } catch (error) {
    disk.remove(part)
    throw error
  }
}

/** Kafka reads stray directories too, and does not start if their partition.metadata is empty. */
export function removeUnreadableTopicId(disk: Disk, directory: string): void {
  if (readTopicId(disk, directory) === null) disk.remove(join(directory, PARTITION_METADATA))
}
