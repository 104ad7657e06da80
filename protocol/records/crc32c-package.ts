/**
 * Chooses the native CRC-32C. `crc32c-sse42` is an earlier Linux build of @node-rs/crc32 that was compiled for SSE 4.2.
 * It is four times as fast as the later ones, but loading it ends the process on a CPU without those instructions, such
 * as QEMU's default model (napi-rs/node-rs#1205).
 */

import { loadNativePackage, PackageUnavailable } from '../native-package.ts'

export type NativeCrc = (bytes: Uint8Array) => number

type CrcPackage = { readonly crc32c: NativeCrc }

let readCpuInfo = (): string => ''

/**
 * Lets later loads choose the SSE 4.2 build, if the text of /proc/cpuinfo that `read` returns allows it. Without this
 * call only the build for every CPU is loaded.
 */
export function enableSse42Crc(read: () => string): void {
  readCpuInfo = read
}

/** The packages that may be loaded, the fastest first. `cpuInfo`: the text of /proc/cpuinfo. */
export function crcPackages(cpuInfo: string): string[] {
  const hasSse42 = /^flags\s*:.* sse4_2( |$)/m.test(cpuInfo)
  return hasSse42 ? ['crc32c-sse42', '@node-rs/crc32'] : ['@node-rs/crc32']
}

/** null if no package has a build for this platform, or none can be loaded at present. */
export function loadNativeCrc(): NativeCrc | null {
  for (const name of crcPackages(readCpuInfo())) {
    try {
      return loadNativePackage<CrcPackage>(name).crc32c
    } catch (error) {
      if (!(error instanceof PackageUnavailable)) throw error
    }
  }
  return null
}
