// A stretch of a segment file that holds no sound batch, and how the operator is told of it.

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
}

export function reportDamage(logger: Logger, path: string, { position, offset, nextOffset, reason }: Damage): void {
  const advice = `restore the file from a copy, or move consumers to offset ${nextOffset}`
  const fields = { path, position, reason, firstOffset: offset, lastOffset: nextOffset - 1, advice }
  logger.error('a segment is damaged: these offsets cannot be read', fields)
}
