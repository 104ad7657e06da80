// A group's offsets in a restore point. Each barrier makes copies of them on its coordinator and on the backup
// coordinator, which live until the next barrier. As an array for each offset, those copies would cause long pauses of
// the garbage collector, so they are kept as JSON texts.

import type { GroupType } from '../../../protocol/group-types.ts'

/** A changed offset is uploaded with the others of its text. */
const OFFSETS_PER_TEXT = 16

/** `isCopy`: a mirror has written it, and goes on updating it. */
export type SavedOffset = readonly [topic: string, partition: number, offset: number, metadata?: string, isCopy?: true]

export interface SavedGroup {
  readonly id: string
  readonly type: GroupType
  /** A string is the JSON of an array of offsets. */
  readonly offsets: readonly (SavedOffset | string)[]
  /** A share group that a mirror has copied. Its positions are in `shares`. */
  readonly isCopy?: true
}

export function asTexts(offsets: readonly SavedOffset[]): string[] {
  return Array.from({ length: Math.ceil(offsets.length / OFFSETS_PER_TEXT) }, (_, index) =>
    JSON.stringify(offsets.slice(index * OFFSETS_PER_TEXT, (index + 1) * OFFSETS_PER_TEXT)),
  )
}

export const offsetsIn = ({ offsets }: SavedGroup): SavedOffset[] =>
  offsets.flatMap((one): SavedOffset[] => (typeof one === 'string' ? JSON.parse(one) : [one]))
