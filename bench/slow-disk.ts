// The option --fsync-ms, which turns the machine's disk into a network disk for any benchmark. The benchmark starts
// again with slow-disk.c preloaded, so the delay applies to Kafka, to Milena and to the probes of the disk's limits.
// etcd does not call the C library, and keeps its speed.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export const FSYNC_OPTION = '--fsync-ms'
const VARIABLE = 'BENCH_FSYNC_MS'

/** The milliseconds that are added to each fsync of this process and its children. */
export const addedFsyncMs = Number(process.env[VARIABLE] ?? 0)

/** Runs Node with `args`, and returns its exit code. Needs gcc. */
export function runOnSlowDisk(delayMs: number, args: readonly string[]): number {
  const directory = mkdtempSync(join(tmpdir(), 'milena-slow-disk-'))
  const library = join(directory, 'slow-disk.so')
  const source = join(import.meta.dirname, 'slow-disk.c')
  // Ctrl-C reaches the child too, which cleans up before this process removes the library.
  process.on('SIGINT', () => {})
  try {
    const delay = `-DDELAY_NS=${Math.round(delayMs * 1e6)}L`
    execFileSync('gcc', ['-std=gnu23', '-O2', '-shared', '-fPIC', delay, '-o', library, source, '-ldl'], {
      stdio: 'inherit',
    })
    const env = { ...process.env, LD_PRELOAD: library, [VARIABLE]: String(delayMs) }
    return spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status ?? 1
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
