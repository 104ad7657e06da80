// Random bytes from the operating system, read in blocks because a system call costs as much as some hundred numbers.
// They come from the Unix random device, since loading node:crypto with OpenSSL adds 3.4 MB and 8 ms to start-up.

import { existsSync, openSync, readSync } from 'node:fs'
import type { Random } from '../host.ts'
import { uniformBelow } from '../random/uniform.ts'

const SOURCE = '/dev/urandom'
/** On Windows the path names an ordinary file, which any user could create. */
const fill = process.platform !== 'win32' && existsSync(SOURCE) ? fillFromSource : fillFromCrypto

/** That of a UUID, which the service makes for each message of SQS. */
const MAX_BLOCK_FILL_SIZE = 16

const block = new Uint32Array(1024)
const blockBytes = new Uint8Array(block.buffer)
let used = block.length

/** The device stays open, so that randomness is available when clients have used up all file descriptors. */
let source = -1

function fillFromSource(target: Uint8Array): Uint8Array {
  if (source < 0) source = openSync(SOURCE, 'r')
  for (let size = 0; size < target.length;) size += readSync(source, target, size, target.length - size, null)
  return target
}

/** The fallback for Windows, which has no random device. */
function fillFromCrypto(target: Uint8Array): Uint8Array {
  return process.getBuiltinModule('node:crypto').randomFillSync(target)
}

function next32(): number {
  if (used === block.length) {
    fill(blockBytes)
    used = 0
  }
  return block[used++]!
}

/** The bytes leave the block, because they may become a secret. */
function fillFromBlock(target: Uint8Array): Uint8Array {
  if (target.length > MAX_BLOCK_FILL_SIZE) return fill(target)
  const wordCount = Math.ceil(target.length / 4)
  if (used + wordCount > block.length) {
    fill(blockBytes)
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
