// The partition of a key, as the Java client chooses it: the 32-bit MurmurHash2 of the key, without its sign bit,
// modulo the partition count. Source: Utils.murmur2, BuiltInPartitioner.

const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

export function murmur2(bytes: Uint8Array): number {
  const wholeWords = bytes.length & ~3
  /** Little-endian; bytes beyond the end count as zero. */
  const wordAt = (at: number) =>
    bytes[at]! | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)
  let hash = SEED ^ bytes.length
  for (let at = 0; at < wholeWords; at += 4) {
    const word = Math.imul(wordAt(at), MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ Math.imul(word ^ (word >>> 24), MULTIPLIER)
  }
  if (wholeWords < bytes.length) hash = Math.imul(hash ^ wordAt(wholeWords), MULTIPLIER)
  hash = Math.imul(hash ^ (hash >>> 13), MULTIPLIER)
  return hash ^ (hash >>> 15)
}

export const partitionOfKey = (key: Uint8Array, partitionCount: number): number =>
  (murmur2(key) & 0x7fffffff) % partitionCount
