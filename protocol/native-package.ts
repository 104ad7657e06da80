// Loads a package with a prebuilt binary at its first use, and says why when that fails.

import { createRequire } from 'node:module'

export class PackageUnavailable extends Error {
  override readonly name = 'PackageUnavailable'
  /** A later attempt may succeed. */
  readonly isTemporary: boolean

  constructor(packageName: string, cause: unknown) {
    const isTemporary = isExhaustion(cause)
    const reason = isTemporary ? 'the process is out of files or memory' : 'it has no build for this platform'
    super(`the package ${packageName} could not be loaded: ${reason}`, { cause })
    this.isTemporary = isTemporary
  }
}

const require = createRequire(import.meta.url)

/** Throws PackageUnavailable. Node does not cache a failed load, so the next call tries again. */
export function loadNativePackage<Package>(name: string): Package {
  try {
    return require(name)
  } catch (cause) {
    throw new PackageUnavailable(name, cause)
  }
}

/** Node's loader and those of the packages wrap the system's error and drop its code, but keep its text. */
function isExhaustion(error: unknown): boolean {
  if (/too many open files|no file descriptors|cannot allocate memory|out of memory/i.test(String(error))) return true
  return typeof error === 'object' && error !== null && 'cause' in error && isExhaustion(error.cause)
}
