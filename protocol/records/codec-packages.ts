/**
 * The native packages of lz4, its checksum and snappy. Each is loaded at its first use, and again if that has failed.
 *
 * Their asynchronous functions are left out on purpose. Each thread of the pool keeps the memory of its results, which
 * adds up to a gigabyte with 64 threads (docs/internals/decisions/native-packages.md).
 */

import { loadNativePackage, PackageUnavailable } from '../native-package.ts'
import { CodecUnavailable } from './errors.ts'

interface Lz4Package {
  compressFrameSync(bytes: Uint8Array, options?: { contentChecksum?: boolean; blockChecksums?: boolean }): Uint8Array
  decompressFrameSync(bytes: Uint8Array): Uint8Array
}

interface SnappyPackage {
  compressSync(bytes: Uint8Array, options: { copyOutputData: boolean }): Uint8Array
  uncompressSync(bytes: Uint8Array, options: { copyOutputData: boolean; asBuffer: true }): Uint8Array
}

interface XxHashPackage {
  xxh32(bytes: Uint8Array): number
  Xxh32: new () => XxHash32
}

export interface XxHash32 {
  update(bytes: Uint8Array): void
  digest(): number
}

let lz4: Lz4Package | undefined
let xxHash: XxHashPackage | undefined
let snappy: SnappyPackage | undefined

export function lz4Package(): Lz4Package {
  lz4 ??= load<Lz4Package>('lz4-napi')
  return lz4
}

export function xxHashPackage(): XxHashPackage {
  xxHash ??= load<XxHashPackage>('@node-rs/xxhash')
  return xxHash
}

export function snappyPackage(): SnappyPackage {
  snappy ??= load<SnappyPackage>('snappy')
  return snappy
}

function load<Package>(name: string): Package {
  try {
    return loadNativePackage(name)
  } catch (error) {
    if (!(error instanceof PackageUnavailable)) throw error
    throw new CodecUnavailable(error.message, error.isTemporary, { cause: error.cause })
  }
}
