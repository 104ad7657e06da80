// Puts the machine into the same state before each case, so that no case pays for the one before it.

import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from '../test/clients/harness.ts'

const scratch = join(tmpdir(), `milena-bench-${process.pid}`)
const quiet = { probes: 40, pauseMs: 50, slowestMs: 20, limitMs: 30_000 }

export async function writeBackDirtyPages(): Promise<void> {
  await run('sync', [])
}

/** A page that the host of a virtual machine has reclaimed costs up to ten times as much on its first write. */
export function touchFreeMemory(size: number): void {
  const block = Buffer.alloc(1024 * 1024, 7)
  const file = openSync(scratch, 'w')
  for (let written = 0; written < size; written += block.length) writeSync(file, block)
  closeSync(file)
  rmSync(scratch)
}

/** After gigabytes of writes, a disk with a quota delays every few fsyncs by 50 to 300 ms. */
export async function awaitQuietDisk(): Promise<void> {
  const file = openSync(scratch, 'w')
  const startedAt = performance.now()
  for (let quick = 0; quick < quiet.probes && performance.now() - startedAt < quiet.limitMs; quick++) {
    await sleep(quiet.pauseMs)
    const askedAt = performance.now()
    writeSync(file, 'probe')
    fdatasyncSync(file)
    if (performance.now() - askedAt > quiet.slowestMs) quick = 0
  }
  closeSync(file)
  rmSync(scratch)
}
