// Implements Host.boot on Linux, whose boot id is described in random(4).

import { readFileSync } from 'node:fs'
import type { Boot } from '../host.ts'

let id: string | null | undefined

export function readBoot(): Boot | null {
  if (id === undefined) id = readId()
  return id === null ? null : { id, uptimeMs: 1000 * process.getBuiltinModule('node:os').uptime() }
}

function readId(): string | null {
  try {
    return /^[0-9a-f-]{36}$/m.exec(readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'))?.[0] ?? null
  } catch {
    // Other systems lack the file, and a sandbox may hide it.
    return null
  }
}
