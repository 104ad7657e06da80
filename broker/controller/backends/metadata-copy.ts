// Each node's copy of the metadata, in its first log directory. It is never served. Its position lets a restarted node
// notice that etcd, or the one controller, has lost committed records, and its snapshot can restore them.
//
//   milena-metadata-copy     a line of JSON (the CopyMark), a KRaft snapshot, and the CRC-32C of both

import type { Host, Timer } from '../../../host/host.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { readFile } from '../../../storage/checkpoint.ts'
import { METADATA_COPY } from '../../../storage/file-names.ts'
import { MetadataImage } from '../../metadata/image.ts'
import type { LogMark } from '../../metadata/observer.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { newRecord } from '../../metadata/records.ts'
import { encodeSnapshot, writeSnapshotFile } from '../snapshot-file.ts'

const MAX_FILE_SIZE = 1024 * 1024 * 1024
const CRC_SIZE = 4
/** The delay between a change and its write. It grows with the copy, which bounds the share of CPU and disk. */
const MIN_DELAY_MS = 1000
const BYTES_PER_MS = 200
/** A thousand blocks, which is far more than the brokers of a cluster can take while a copy is out of date. */
const SKIPPED_PRODUCER_IDS = 1_000_000n

export interface CopyMark extends LogMark {
  /** Both are set by the brokers of one controller. `controllers` has the addresses from which the copy came. */
  readonly clusterId?: string
  readonly controllers?: string
}

export interface StoredCopy {
  readonly mark: CopyMark
  readonly snapshot: Uint8Array
}

/** The newest copy in the directories. A damaged one is logged and ignored, because it is not the original. */
export function readCopy({ disk, logger }: Host, directories: readonly string[]): StoredCopy | null {
  let newest = null as StoredCopy | null
  for (const directory of directories) {
    const path = `${directory}/${METADATA_COPY}`
    const bytes = readFile(disk, path, MAX_FILE_SIZE)
    const copy = bytes === null ? null : decode(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
    if (bytes !== null && copy === null) logger.warn('the copy of the metadata is damaged, and is replaced', { path })
    if (copy !== null && copy.mark.endOffset > (newest?.mark.endOffset ?? -1)) newest = copy
  }
  return newest
}

function decode(bytes: Buffer): StoredCopy | null {
  const end = bytes.length - CRC_SIZE
  if (end <= 0 || bytes.readUInt32BE(end) !== crc32c(bytes, 0, end) >>> 0) return null
  const lineEnd = bytes.indexOf('\n')
  return { mark: JSON.parse(bytes.toString('utf8', 0, lineEnd)), snapshot: bytes.subarray(lineEnd + 1, end) }
}

/**
 * A copy may lack the latest blocks of producer ids. If a cluster that is restored from it gave one of those ids to a
 * second producer, a partition could take that producer's batches for duplicates and drop them.
 */
function withSkippedProducerIds(image: MetadataImage): MetadataImage {
  const producerIds = newRecord('ProducerIdsRecord', image.metadataVersion, {
    ...(image.producerIds?.value ?? { brokerId: -1, brokerEpoch: -1n }),
    nextProducerId: image.nextProducerId + SKIPPED_PRODUCER_IDS,
  })
  if (producerIds.type !== 'ProducerIdsRecord') throw new Error('assertion: the type of a new record is known')
  return new MetadataImage({ ...image, producerIds })
}

export class CopyWriter {
  readonly #host: Host
  readonly #directory: string
  readonly #outage: OutageLog
  #unwritten: { readonly image: MetadataImage; readonly mark: LogMark } | null = null
  #timer: Timer | null = null
  #writing: Promise<void> = Promise.resolve()
  #size = 0

  constructor(host: Host, directory: string) {
    this.#host = host
    this.#directory = directory
    this.#outage = new OutageLog(host, {
      failing: 'the copy of the metadata cannot be written',
      recovered: 'the copy of the metadata is written again',
    })
  }

  update(image: MetadataImage, mark: CopyMark): void {
    this.#unwritten = { image, mark }
    this.#timer ??= this.#host.timers.after(Math.max(MIN_DELAY_MS, this.#size / BYTES_PER_MS), () => void this.flush())
  }

  /** Resolves when the last update is on disk, or its failure is logged. The next change tries again. */
  flush(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = null
    this.#writing = this.#writing.then(() => this.#write())
    return this.#writing
  }

  async #write(): Promise<void> {
    const unwritten = this.#unwritten
    if (unwritten === null) return
    const host = this.#host
    const batches = await encodeSnapshot(host, withSkippedProducerIds(unwritten.image), null)
    const bytes = Buffer.concat([
      Buffer.from(`${JSON.stringify(unwritten.mark)}\n`),
      ...batches,
      Buffer.alloc(CRC_SIZE),
    ])
    bytes.writeUInt32BE(crc32c(bytes, 0, bytes.length - CRC_SIZE) >>> 0, bytes.length - CRC_SIZE)
    this.#size = bytes.length
    const error = await new Promise<Error | null>((done) => {
      writeSnapshotFile(host.disk, this.#directory, METADATA_COPY, [bytes], done)
    })
    if (error !== null) return this.#outage.failed(error.message)
    if (this.#unwritten === unwritten) this.#unwritten = null
    this.#outage.succeeded()
  }
}
