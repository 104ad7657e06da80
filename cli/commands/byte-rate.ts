// Parses a number of bytes per second.

import { InvalidArgumentError } from 'commander'

const RATE = /^(\d+(?:\.\d+)?) ?(?:([kmg])(i)?)?b?(?:\/s)?$/i

/** `1048576`, `50MB`, `1.5GiB/s`. K, M and G are powers of 1000, and Ki, Mi and Gi of 1024. */
export function byteRate(text: string): number {
  const [, count, prefix = ' ', binary] = RATE.exec(text) ?? []
  const rate = Math.round(Number(count) * (binary ? 1024 : 1000) ** ' kmg'.indexOf(prefix.toLowerCase()))
  if (Number.isSafeInteger(rate) && rate > 0) return rate
  throw new InvalidArgumentError('Write bytes per second, such as 500000, 50MB or 1GiB.')
}
