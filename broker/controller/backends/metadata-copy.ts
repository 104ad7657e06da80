// The files in which a broker records the metadata that it has seen. They are never served. By them a restarted broker
// notices metadata that was rolled back, and from a copy the metadata can be recovered (recovery/).
//
//   milena-metadata-copy        in the first log directory: a line of JSON (the CopyMark), and a KRaft snapshot
//   milena-controller-copy      the same on the controller's node, where the first name asks for a restore
//   milena-metadata-position    in every log directory: that line alone, which is written without delay
//
// Each ends with the CRC-32C of its other bytes.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { readFile } from '../../../storage/checkpoint.ts'
import { METADATA_COPY } from '../../../storage/file-names.ts'
import { type HistoryPosition, positionOf } from '../../metadata/history.ts'
import { MetadataImage } from '../../metadata/image.ts'
import type { LogMark } from '../../metadata/observer.ts'
import { newRecord } from '../../metadata/records.ts'
import { MetadataReplay } from '../../metadata/replay.ts'
import { encodeSnapshot } from '../log/snapshot-file.ts'

export const CONTROLLER_COPY = 'milena-controller-copy'
export const METADATA_POSITION = 'milena-metadata-position'
/** The name under which a copy or a log is kept when a restore has replaced it. */
export const replacedName = ({ endOffset, termId }: HistoryPosition): string =>
  `milena-metadata-replaced-${endOffset}${termId && '-'}${termId}`

const VERSION = 2
const MAX_FILE_SIZE = 1024 * 1024 * 1024
const CRC_SIZE = 4
/** A thousand blocks, which is far more than the brokers of a cluster can take while a copy is out of date. */
const SKIPPED_PRODUCER_IDS = 1_000_000n

/** Version 1 has no `termId` and no `brokerId`, and on etcd no `clusterId`. */
export interface CopyMark extends LogMark, HistoryPosition {
  readonly clusterId?: string | undefined
  readonly brokerId?: number | undefined
  /** On a broker of one controller: the addresses from which the copy came. */
  readonly controllers?: string | undefined
  /** On etcd: the keys from which it came. */
  readonly etcdPrefix?: string | undefined
  /** The broker had no copy of this metadata, and took this one before anybody had confirmed the metadata. */
  readonly isBorrowed?: true | undefined
}

export interface StoredCopy {
  readonly mark: CopyMark
  /** Empty in the file of a position. */
  readonly snapshot: Uint8Array
}

export interface BrokerFiles {
  readonly copy: StoredCopy | null
  /** The later one of the position and the copy's mark. */
  readonly applied: CopyMark | null
}

/** The newest files of this cluster in one broker's directories. */
export function readBrokerFiles(host: Host, directories: readonly string[], clusterId: string | null): BrokerFiles {
  const read = (...names: string[]) =>
    directories
      .flatMap((directory) => names.flatMap((name) => readCopyFile(host, `${directory}/${name}`) ?? []))
      .filter(({ mark }) => clusterId === null || (mark.clusterId ?? clusterId) === clusterId)
  const newest = (all: readonly StoredCopy[]) => all.toSorted((a, b) => b.mark.endOffset - a.mark.endOffset)[0] ?? null
  const copies = read(METADATA_COPY, CONTROLLER_COPY)
  return { copy: newest(copies), applied: newest([...copies, ...read(METADATA_POSITION)])?.mark ?? null }
}

/** A file that is damaged or unreadable is logged and counts as absent, because it is not the original. */
export function readCopyFile({ disk, logger }: Host, path: string): StoredCopy | null {
  try {
    const bytes = readFile(disk, path, MAX_FILE_SIZE)
    const copy = bytes && decodeCopy(bytes)
    if (bytes !== null && copy === null) logger.warn('the copy of the metadata is damaged, and is replaced', { path })
    return copy
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn('the copy of the metadata cannot be read', { path, error: error.message })
    return null
  }
}

/** null if the checksum does not match. */
export function decodeCopy({ buffer, byteOffset, length }: Uint8Array): StoredCopy | null {
  const bytes = Buffer.from(buffer, byteOffset, length)
  const end = length - CRC_SIZE
  if (end <= 0 || bytes.readUInt32BE(end) !== crc32c(bytes, 0, end) >>> 0) return null
  const lineEnd = bytes.indexOf('\n')
  const copy = { mark: JSON.parse(bytes.toString('utf8', 0, lineEnd)), snapshot: bytes.subarray(lineEnd + 1, end) }
  copy.mark.termId ??= positionOf(imageOf(copy)).termId
  return copy
}

export function encodeCopy({ mark, snapshot }: StoredCopy): Buffer {
  const line = Buffer.from(`${JSON.stringify({ version: VERSION, ...mark })}\n`)
  const bytes = Buffer.concat([line, snapshot, Buffer.alloc(CRC_SIZE)])
  bytes.writeUInt32BE(crc32c(bytes, 0, bytes.length - CRC_SIZE) >>> 0, bytes.length - CRC_SIZE)
  return bytes
}

export function imageOf({ mark, snapshot }: StoredCopy): MetadataImage {
  const replay = new MetadataReplay(MetadataImage.empty)
  replay.addSnapshot(snapshot, mark)
  return replay.publish().image
}

/** The producer ids skip ahead in the copy itself, so that it can be restored as it is. */
export async function copyOf(host: Host, image: MetadataImage, mark: Partial<CopyMark>): Promise<StoredCopy> {
  const skipped = new MetadataImage({ ...image, producerIds: skippedProducerIds(image, SKIPPED_PRODUCER_IDS) })
  return { mark: { ...mark, ...positionOf(image) }, snapshot: Buffer.concat(await encodeSnapshot(host, skipped, null)) }
}

export function skippedProducerIds(image: MetadataImage, count: bigint) {
  const record = newRecord('ProducerIdsRecord', image.metadataVersion, {
    ...(image.producerIds?.value ?? { brokerId: -1, brokerEpoch: -1n }),
    nextProducerId: image.nextProducerId + count,
  })
  if (record.type !== 'ProducerIdsRecord') throw new Error('assertion: the type of a new record is known')
  return record
}
