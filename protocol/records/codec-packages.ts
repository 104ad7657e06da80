/** The native packages of lz4 and snappy. Each is loaded at its first use; a load that fails is tried again. */

import { createRequire } from 'node:module'
import { CodecUnavailable } from './errors.ts'

interface Lz4Package {
  compressFrameSync(bytes: Uint8Array, options?: { contentChecksum?: boolean; blockChecksums?: boolean }): Uint8Array
  decompressFrameSync(bytes: Uint8Array): Uint8Array
  compressFrame(bytes: Uint8Array): Promise<Uint8Array>
  decompressFrame(bytes: Uint8Array): Promise<Uint8Array>
}

interface SnappyPackage {
  compressSync(bytes: Uint8Array, options: { copyOutputData: boolean }): Uint8Array
  uncompressSync(bytes: Uint8Array, options: { copyOutputData: boolean; asBuffer: true }): Uint8Array
  uncompress(bytes: Uint8Array, options: { copyOutputData: boolean; asBuffer: true }): Promise<Uint8Array>
}

const require = createRequire(import.meta.url)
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
    return require(name)
  } catch (cause) {
    const isTemporary = isExhaustion(cause)
    const reason = isTemporary ? 'the process is out of files or memory' : 'it has no build for this platform'
    throw new CodecUnavailable(`the package ${name} could not be loaded: ${reason}`, isTemporary, { cause })
  }
}

/** Node's loader and those of the packages wrap the system's error and drop its code, but keep its text. */
function isExhaustion(error: unknown): boolean {
  if (/too many open files|no file descriptors|cannot allocate memory|out of memory/i.test(String(error))) return true
  return typeof error === 'object' && error !== null && 'cause' in error && isExhaustion(error.cause)
}
