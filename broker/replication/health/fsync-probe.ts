// Measures what a small write and its fsync take in a directory. The fsyncs of logs cannot show that, because they
// differ in size, and a broker that gets no records makes none.

import { awaitIo, DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { join } from '../../../storage/file-names.ts'

/** The file is kept and overwritten, so that a probe allocates nothing. */
const PROBE_FILE = '.milena-fsync-probe'
const PROBE_SIZE = 4096
const MIN_TICK_MS = 5

type ProbeHost = Pick<Host, 'clock' | 'timers' | 'disk'>

/** Resolves to milliseconds, or to null if the disk fails, which other checks report. */
export async function probeFsync(host: ProbeHost, directory: string): Promise<number | null> {
  const stopwatch = new Stopwatch(host)
  try {
    const file = host.disk.open(join(directory, PROBE_FILE), 'write')
    try {
      await awaitIo((done) => file.write([new Uint8Array(PROBE_SIZE)], 0, done))
      await awaitIo((done) => file.sync(done))
    } finally {
      file.close()
    }
    return stopwatch.read()
  } catch (error) {
    if (error instanceof DiskError) return null
    throw error
  } finally {
    stopwatch.stop()
  }
}

/**
 * Counts only the time in which this process could have noticed a result. A tick that comes late counts as at most
 * two, so a busy or starved CPU is not taken for a slow disk.
 */
class Stopwatch {
  readonly #host: ProbeHost
  #countedMs = 0
  #tickStartMs = 0
  #timer: Timer

  constructor(host: ProbeHost) {
    this.#host = host
    this.#timer = this.#startTick()
  }

  read(): number {
    return this.#countedMs + Math.min(this.#host.clock.monotonic() - this.#tickStartMs, 2 * this.#tickMs)
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** Ticks grow with the wait, so that a disk that hangs causes few. */
  get #tickMs(): number {
    return Math.max(MIN_TICK_MS, this.#countedMs / 4)
  }

  #startTick(): Timer {
    this.#tickStartMs = this.#host.clock.monotonic()
    return this.#host.timers.after(this.#tickMs, () => {
      this.#countedMs = this.read()
      this.#timer = this.#startTick()
    })
  }
}
