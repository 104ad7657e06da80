// What O_DIRECT needs from the platform: Linux, pages and blocks of at most 4 KiB, and aligned memory.

import { constants, statfsSync } from 'node:fs'
import { type DirectIo, type DirectMode, PAGE_SIZE } from '../disk.ts'

const WASM_PAGE_SIZE = 64 * 1024

declare const WebAssembly: { Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer } }

/** A WebAssembly memory is mapped by itself, and so is the only memory of Node that begins at a page boundary. */
function allocate(size: number): Uint8Array | null {
  const pages = Math.ceil(size / WASM_PAGE_SIZE)
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer, 0, size)
  } catch {
    // It reserves gigabytes of address space, which `ulimit -v` may forbid, and --jitless has no WebAssembly.
    return null
  }
}

export const directIo: DirectIo | undefined =
  process.platform === 'linux' ? { blockSize: PAGE_SIZE, allocate } : undefined

/**
 * A larger unit of caching would hold bytes of both direct and buffered writes. /proc reports the kernel's page size,
 * and ZFS and NFS report their far larger records.
 */
export function hasSmallBlocks(path: string): boolean {
  return statfsSync('/proc').bsize <= PAGE_SIZE && statfsSync(path).bsize <= PAGE_SIZE
}

export function directFlags(mode: DirectMode): number {
  return constants.O_WRONLY | constants.O_DIRECT | (mode === 'durable' ? constants.O_DSYNC : 0)
}
