// A stretch of a segment file that holds no sound batch, and how the operator is told of it.

import { DiskError } from '../../host/disk.ts'
import type { Logger } from '../../host/host.ts'

export interface Damage {
  readonly position: number
  /** Where sound batches resume, or the end of the file. */
  readonly endPosition: number
  /** The first offset that cannot be read. */
  readonly offset: number
  /** The first offset that can be read again. */
  readonly nextOffset: number
  readonly reason: string
  /** The medium has refused a read here, so the bytes can be neither copied nor relied on to take a patch. */
  readonly isUnreadable?: boolean
}

export const RECORDS_MISSING = 'records are missing before the next segment'

/** Offsets that have no bytes at all: a segment has lost its end at a batch boundary, or the segments behind it. */
export function hole({ position, offset }: Pick<Damage, 'position' | 'offset'>, nextOffset: number): Damage {
  return { position, endPosition: position, offset, nextOffset, reason: RECORDS_MISSING }
}

export const isHole = ({ position, endPosition }: Damage): boolean => position === endPosition

export function isSameDamage(a: Damage, b: Damage): boolean {
  const isSamePlace = a.position === b.position && a.endPosition === b.endPosition
  return isSamePlace && a.offset === b.offset && a.nextOffset === b.nextOffset
}

/** A read has failed in the medium, or has found its file shorter than it was. */
export function isUnreadable(error: unknown): error is DiskError {
  return error instanceof DiskError && (error.reason === 'failed' || error.reason === 'missing')
}

export function reportDamage(logger: Logger, path: string, { position, offset, nextOffset, reason }: Damage): void {
  const advice = `restore the file from a copy, or move consumers to offset ${nextOffset}`
  const fields = { path, position, reason, firstOffset: offset, lastOffset: nextOffset - 1, advice }
  logger.error('a segment is damaged: these offsets cannot be read', fields)
}
