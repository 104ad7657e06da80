// Parses a number of bytes per second.

import { InvalidArgumentError } from 'commander'
import { parseSize } from '../../protocol/quantities.ts'

/** `1048576`, `50MB`, `1.5GiB/s`. K, M and G are powers of 1000, and Ki, Mi and Gi of 1024. */
export function byteRate(text: string): number {
  const rate = parseSize(text.replace(/\/s$/i, ''))
  if (rate > 0) return rate
  throw new InvalidArgumentError('Write bytes per second, such as 500000, 50MB or 1GiB.')
}
