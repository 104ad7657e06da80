/**
 * The native packages of lz4 and snappy. Each is loaded at its first use; a load that fails is tried again.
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

let lz4: Lz4Package | undefined
let snappy: SnappyPackage | undefined

export function lz4Package(): Lz4Package {
  lz4 ??= load<Lz4Package>('lz4-napi')
  return lz4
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
