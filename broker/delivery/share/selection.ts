// Decides which of the records that were read are for a queue group. The others are archived without a delivery:
// records whose labels do not match, dead letters sent back to another group, aborted records, transaction markers,
// and offsets that compaction has removed. The bytes of a batch go out unchanged, so a label is no access control.

import { isControl } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import {
  HEADER_OBJECT_SIZE,
  isNextHeader,
  MAX_LISTED_HEADERS,
  readHeaderValue,
  skipHeader,
} from '../../../protocol/records/headers.ts'
import { LABEL_HEADER, ONLY_GROUP_HEADER } from '../../../protocol/records/queue-headers.ts'
import { MAX_WALKED_SIZE, walkRecords } from '../../../protocol/records/record.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import type { FetchedBatches, Selection } from './in-flight/acquisition.ts'
import type { ReadBatches } from './read-batches.ts'

const LABEL = Buffer.from(LABEL_HEADER)
const ONLY_GROUP = Buffer.from(ONLY_GROUP_HEADER)

export interface SelectionFilter {
  /** `headers` is positioned at the header count of the record at `offset`. */
  accepts(headers: RecordReader, offset: number): boolean
}

export class RecordFilter implements SelectionFilter {
  readonly #groupId: Buffer
  readonly #labels: readonly Buffer[]
  readonly #needsAll: boolean

  /** Without labels, every record matches. */
  constructor(groupId: string, labels: readonly string[], needsAll: boolean) {
    this.#groupId = Buffer.from(groupId)
    this.#labels = labels.map((label) => Buffer.from(label))
    this.#needsAll = needsAll
  }

  accepts(headers: RecordReader): boolean {
    const labels = this.#labels
    /** Bit i is set if the record has label i. */
    let found = 0
    for (let left = headers.varint(); left > 0; left--) {
      const isOnlyGroup = isNextHeader(headers, ONLY_GROUP)
      if (!isOnlyGroup && (labels.length === 0 || !isNextHeader(headers, LABEL))) {
        skipHeader(headers)
        continue
      }
      const value = readHeaderValue(headers)
      if (value === null) continue
      if (isOnlyGroup) {
        if (this.#groupId.equals(value)) continue
        return false
      }
      const index = labels.findIndex((label) => label.equals(value))
      if (index >= 0) found |= 1 << index
    }
    if (labels.length === 0) return true
    return this.#needsAll ? found === (1 << labels.length) - 1 : found !== 0
  }
}

/** The headers of an ordinary message count with their bytes alone. */
const FEW_HEADERS = 32

/** The memory for the objects that a receiver makes of a record's headers. The reader stays at their count. */
function headerObjectsSize(headers: RecordReader): number {
  const { position } = headers
  const count = headers.varint()
  headers.position = position
  return count <= FEW_HEADERS ? 0 : Math.min(count, MAX_LISTED_HEADERS) * HEADER_OBJECT_SIZE
}

export interface SelectionLimits {
  readonly fetchOffset: number
  readonly maxRecords: number
  /** False: the rest of the batch that reaches `maxRecords` is selected too. */
  readonly isRecordLimit: boolean
  /** For the sum of keys, values and headers. */
  readonly maxPayloadSize: number
  /** The first record is selected even if it is larger, so that the group makes progress. */
  readonly needsOne: boolean
}

/** Looks at records from the fetch offset on, until the limits are reached. */
export function select(
  batches: ReadBatches,
  aborted: FetchedBatches | null,
  filter: SelectionFilter,
  limits: SelectionLimits,
): Selection & { readonly payloadSize: number } {
  const { fetchOffset, maxRecords, isRecordLimit, maxPayloadSize, needsOne } = limits
  const abortedBases = new Set(aborted?.bases)
  const bases: number[] = []
  const lasts: number[] = []
  /** Every offset below it is either selected or skipped. */
  let next = fetchOffset
  let count = 0
  let payloadSize = 0
  let walkedSize = 0
  let isFull = false
  const skipTo = (offset: number): void => {
    if (offset <= next) return
    if (lasts[lasts.length - 1] === next - 1) lasts[lasts.length - 1] = offset - 1
    else {
      bases.push(next)
      lasts.push(offset - 1)
    }
    next = offset
  }
  batches.forEach((batch, bytes, view, position) => {
    const end = batches.lasts[batch]! + 1
    if (isFull || count >= maxRecords || walkedSize >= MAX_WALKED_SIZE || end <= next) return
    if (isControl(view, position) || abortedBases.has(batches.bases[batch]!)) {
      skipTo(end)
      return
    }
    try {
      walkedSize += walkRecords(bytes, view, position, next, ({ offset, key, value }, headers, headersSize) => {
        const size = (key?.length ?? 0) + (value?.length ?? 0) + headersSize + headerObjectsSize(headers)
        if (!filter.accepts(headers, offset)) return true
        const fits = payloadSize + size <= maxPayloadSize || (needsOne && count === 0)
        isFull = !fits || (isRecordLimit && count >= maxRecords)
        skipTo(offset)
        if (isFull) return false
        next = offset + 1
        count++
        payloadSize += size
        return true
      })
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      // Records that cannot be parsed are delivered, so that they fail visibly and reach the dead letters.
      count += end - next
      next = end
    }
    if (!isFull) skipTo(end)
  })
  return { lastOffset: next - 1, skipped: { count: bases.length, bases, lasts }, payloadSize }
}
