// The operating system's description of the CPU.

import { readFileSync } from 'node:fs'

/** The text of /proc/cpuinfo, or an empty one if it cannot be read. */
export function readCpuInfo(): string {
  try {
    return readFileSync('/proc/cpuinfo', 'latin1')
  } catch {
    // Only Linux has the file. Callers assume no optional instructions for an unknown CPU.
    return ''
  }
}
