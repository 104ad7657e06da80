// Stores an inlet's cancellations compactly, because they are kept until their records are due, for up to a year. A
// page is a state batch that lists the cancelled offsets of its range, in the text of its attempt:
//
//   1:4096,1,1,3          the format, the first offset, and the distance of each further one
//
// A page replaces whatever was stored for its range, so it can also leave an offset out. The coordinator may cut an
// older page and keep its text, so only the offsets within a batch's range count.

import { ARCHIVED, ARCHIVING, type StateBatch } from '../../../protocol/share-record-state.ts'

const FORMAT = '1:'
/** About 1 KB, which is written for each change. */
const PAGE_OFFSETS = 512
const MAX_PAGE_SPAN = 2 ** 48
/** An attempt's revision has 32 bits. The coordinator compares the delivery counts first, so they take the rest. */
const REVISION_MODULUS = 2 ** 31

export interface SortedOffsets {
  readonly offsets: readonly number[]
  countFrom(offset: number): number
}

/** The pages that cover the changed offsets, which are ascending. `revision` must exceed all stored ones. */
export function pagesOf(cancelled: SortedOffsets, changed: readonly number[], revision: number): StateBatch[] {
  const { offsets } = cancelled
  const indexOf = (offset: number) => offsets.length - cancelled.countFrom(offset)
  // A batch that went beyond the log's end would look like a truncation.
  const end = Math.max(offsets.at(-1) ?? 0, changed.at(-1) ?? 0) + 1
  const pages: StateBatch[] = []
  for (const offset of changed) {
    if (offset <= (pages.at(-1)?.lastOffset ?? -1)) continue
    // The largest aligned range that fits: pages then split and join without anybody remembering their bounds.
    const startOf = (span: number) => offset - (offset % span)
    let span = MAX_PAGE_SPAN
    while (indexOf(startOf(span) + span) - indexOf(startOf(span)) > PAGE_OFFSETS) span /= 2
    const [firstOffset, lastOffset] = [startOf(span), Math.min(startOf(span) + span, end) - 1]
    const listed = offsets.slice(indexOf(firstOffset), indexOf(lastOffset + 1))
    const reason = FORMAT + listed.map((one, at) => one - (listed[at - 1] ?? 0)).join()
    const attempt = { revision: revision % REVISION_MODULUS, holderId: '', untilMs: 0, firstDeliveredAtMs: 0, reason }
    const deliveryCount = 1 + Math.floor(revision / REVISION_MODULUS)
    pages.push({ firstOffset, lastOffset, deliveryState: ARCHIVING, deliveryCount, attempt })
  }
  return pages
}

/** 0 for a batch that is no page. */
export const revisionOf = ({ deliveryCount, attempt }: StateBatch): number =>
  Math.max(0, deliveryCount - 1) * REVISION_MODULUS + (attempt?.revision ?? 0)

/** The cancelled offsets of a page or of a plain batch. null for a page of another format, or without its list. */
export function offsetsIn({ firstOffset, lastOffset, deliveryState, attempt }: StateBatch): number[] | null {
  if (deliveryState === ARCHIVED)
    return Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at)
  const text = attempt?.reason ?? ''
  if (!text.startsWith(FORMAT)) return null
  const offsets: number[] = []
  let offset = 0
  for (const distance of text === FORMAT ? [] : text.slice(FORMAT.length).split(',')) {
    offset += Number(distance)
    if (offset >= firstOffset && offset <= lastOffset) offsets.push(offset)
  }
  return offsets
}
