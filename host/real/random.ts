// Random bytes from OpenSSL, taken in blocks because a call costs as much as some hundred numbers.

import { randomFillSync } from 'node:crypto'
import type { Random } from '../host.ts'
import { uniformBelow } from '../random/uniform.ts'

/** That of a UUID, which the service makes for each message of SQS. */
const MAX_BLOCK_FILL_SIZE = 16

const block = new Uint32Array(1024)
const blockBytes = new Uint8Array(block.buffer)
let used = block.length

function next32(): number {
  if (used === block.length) {
    randomFillSync(blockBytes)
    used = 0
  }
  return block[used++]!
}

/** The bytes leave the block, because they may become a secret. */
function fillFromBlock(target: Uint8Array): Uint8Array {
  if (target.length > MAX_BLOCK_FILL_SIZE) return randomFillSync(target)
  const wordCount = Math.ceil(target.length / 4)
  if (used + wordCount > block.length) {
    randomFillSync(blockBytes)
    used = 0
  }
  for (let at = 0; at < target.length; at++) target[at] = blockBytes[used * 4 + at]!
  block.fill(0, used, used + wordCount)
  used += wordCount
  return target
}

export const realRandom: Random = {
  below: (below) => uniformBelow(below, next32),
  fill: fillFromBlock,
}
