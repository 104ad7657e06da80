// Who may append to a log that is a copy of a partition in another cluster, and how it treats that cluster's clients.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { type AppendResult, appendError } from './append/append-result.ts'
import type { AppendOrigin } from './append/append-validator.ts'
import type { LogConfig } from './log-config.ts'

export const isMirrored = ({ mirror }: LogConfig): boolean => mirror !== null && mirror.state !== 'promoted'

export function mirrorError(topic: string, { mirror }: LogConfig, origin: AppendOrigin): AppendResult | null {
  if (origin === 'mirror') {
    const takesCopies = mirror?.state === 'mirroring' || mirror?.state === 'draining'
    return takesCopies ? null : appendError(ErrorCode.POLICY_VIOLATION, 'the topic is being promoted')
  }
  if (mirror === null || mirror.state === 'promoted') return null
  // Every client retries after this error, and knows that its batch was not stored.
  if (mirror.state !== 'mirroring') return appendError(ErrorCode.NOT_ENOUGH_REPLICAS, `${topic} is being promoted`)
  const advice =
    mirror.name === ''
      ? 'this release cannot read its state'
      : `it takes writes after \`milena mirrors promote ${mirror.name}\``
  return appendError(ErrorCode.POLICY_VIOLATION, `${topic} is mirrored from another cluster; ${advice}`)
}

/**
 * Where an epoch of the source ends, for a consumer that has moved here without a restart. Returns null for this
 * cluster's own epochs. The usual response for an older epoch is the log's start, which would rewind the consumer.
 */
export function endOfSourceEpoch({ mirror }: LogConfig, partition: number, epoch: number, logEndOffset: number) {
  if (mirror === null || epoch < 0 || epoch >= mirror.firstEpoch) return null
  return { epoch, endOffset: Math.min(mirror.promotionOffsets[partition] ?? logEndOffset, logEndOffset) }
}
