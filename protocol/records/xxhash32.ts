// xxHash-32 with seed 0, the checksum of LZ4 frames. Source: xxHash's "xxhash_spec.md".
//
// A package does the work where it can. The code here is for platforms without its native build, and for the few bytes
// of a frame's descriptor. hash-wasm cannot replace it, because that loads asynchronously and decoding is synchronous.

import { loadNativePackage, PackageUnavailable } from '../native-package.ts'

const PRIME_1 = 0x9e3779b1 | 0
const PRIME_2 = 0x85ebca77 | 0
const PRIME_3 = 0xc2b2ae3d | 0
const PRIME_4 = 0x27d4eb2f
const PRIME_5 = 0x165667b1
const STRIPE_SIZE = 16

/** Of fewer than 16 bytes, such as a frame's descriptor. */
export const shortXxHash32 = (bytes: Uint8Array, start: number, end: number): number =>
  finish(PRIME_5 + end - start, bytes, start, end)

interface NativePackage {
  xxh32(bytes: Uint8Array): number
}

/** undefined until it is loaded, and null on a platform without a build. */
let native: NativePackage | null | undefined

/** The package takes less than half the time of `XxHash32`, which is as slow as decoding the frame. */
export function xxHash32(bytes: Uint8Array): number {
  if (native === undefined) loadPackage()
  if (native) return native.xxh32(bytes)
  const hash = new XxHash32()
  hash.update(bytes)
  return hash.digest()
}

function loadPackage(): void {
  try {
    native = loadNativePackage<NativePackage>('@node-rs/xxhash')
  } catch (error) {
    if (!(error instanceof PackageUnavailable)) throw error
    if (!error.isTemporary) native = null
  }
}

export class XxHash32 {
  readonly #lanes = Int32Array.of(PRIME_1 + PRIME_2, PRIME_2, 0, -PRIME_1)
  /** Begins with the bytes after the last whole stripe. */
  readonly #rest = new Uint8Array(STRIPE_SIZE)
  #size = 0

  update(bytes: Uint8Array): void {
    const restSize = this.#size % STRIPE_SIZE
    const start = restSize === 0 ? 0 : STRIPE_SIZE - restSize
    this.#size += bytes.length
    if (start > 0) {
      this.#rest.set(bytes.subarray(0, start), restSize)
      if (bytes.length < start) return
      addStripes(this.#lanes, this.#rest, 0, STRIPE_SIZE)
    }
    const end = bytes.length - (this.#size % STRIPE_SIZE)
    addStripes(this.#lanes, bytes, start, end)
    this.#rest.set(bytes.subarray(end))
  }

  digest(): number {
    const lanes = this.#lanes
    const merged = rotate(lanes[0]!, 1) + rotate(lanes[1]!, 7) + rotate(lanes[2]!, 12) + rotate(lanes[3]!, 18)
    return finish((this.#size < STRIPE_SIZE ? PRIME_5 : merged) + this.#size, this.#rest, 0, this.#size % STRIPE_SIZE)
  }
}

function addStripes(lanes: Int32Array, bytes: Uint8Array, start: number, end: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let first = lanes[0]!
  let second = lanes[1]!
  let third = lanes[2]!
  let fourth = lanes[3]!
  for (let position = start; position < end; position += STRIPE_SIZE) {
    first = round(first, view.getInt32(position, true))
    second = round(second, view.getInt32(position + 4, true))
    third = round(third, view.getInt32(position + 8, true))
    fourth = round(fourth, view.getInt32(position + 12, true))
  }
  lanes.set([first, second, third, fourth])
}

function finish(initial: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = initial | 0
  let at = start
  for (; at + 4 <= end; at += 4) {
    const word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    hash = Math.imul(rotate(hash + Math.imul(word, PRIME_3), 17), PRIME_4)
  }
  for (; at < end; at++) hash = Math.imul(rotate(hash + Math.imul(bytes[at]!, PRIME_5), 11), PRIME_1)
  hash = Math.imul(hash ^ (hash >>> 15), PRIME_2)
  hash = Math.imul(hash ^ (hash >>> 13), PRIME_3)
  return (hash ^ (hash >>> 16)) >>> 0
}

const round = (lane: number, word: number) => Math.imul(rotate((lane + Math.imul(word, PRIME_2)) | 0, 13), PRIME_1)

const rotate = (value: number, bits: number): number => (value << bits) | (value >>> (32 - bits))
