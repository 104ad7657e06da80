// The host of a broker in production: this process, its operating system, its file systems.

import { resolve } from 'node:path'
import { type Host, type LogFields, type Logger, type LogLevel, logLevels, type Usage } from '../host.ts'
import { jsonLogLine, type LogFormat, logLine } from '../logging/log-line.ts'
import { SlabPool } from '../memory/slab.ts'
import { Histogram } from '../metrics/histogram.ts'
import { TimeBudget } from '../scheduling/coroutines.ts'
import { readBoot } from './boot.ts'
import { watchDescriptors } from './descriptors.ts'
import { fsyncTimes, realDisk } from './disk.ts'
import { clearInterval, setInterval } from './globals.ts'
import { realHeap } from './heap.ts'
import { realHttp } from './http.ts'
import { RealNetwork } from './network.ts'
import { realRandom } from './random.ts'
import { holdProcess, realClock, realTimers } from './time.ts'

/** Pooled memory that was unused for this long is freed. */
const TRIM_INTERVAL_MS = 10_000
/** The unit of getrusage on Linux. */
const IO_BLOCK_SIZE = 512

const offloaded = new TimeBudget({ timers: realTimers }, 'bulk', 'compression or checksum')

export interface RealHostOptions {
  /** Events below this level are dropped; `info` when not given. */
  readonly logLevel?: LogLevel
  /** `json` writes one object per line. The default is `text`. */
  readonly logFormat?: LogFormat
  /** Where log lines go, newline included; the standard error when not given. */
  readonly writeLog?: (line: string) => void
  /** For tests: freed memory of batches is overwritten. */
  readonly poisonsSlabs?: boolean
}

export function realHost(options: RealHostOptions = {}): Host {
  const slabs = new SlabPool({ poisons: options.poisonsSlabs ?? false })
  trimPeriodically(slabs)
  const logger = new StreamLogger(
    options.logLevel ?? 'info',
    options.logFormat ?? 'text',
    options.writeLog ?? ((line) => process.stderr.write(line)),
  )
  return {
    clock: realClock,
    timers: realTimers,
    random: realRandom,
    disk: realDisk(logger),
    network: new RealNetwork(logger),
    http: realHttp,
    openDirectoryStore: async (path) => new (await import('./directory-store.ts')).DirectoryStore(path),
    environment: process.env,
    stateDirectory: resolve(process.env['XDG_STATE_HOME'] || `${process.env['HOME'] ?? ''}/.local/state`, 'milena'),
    slabs,
    offload: (inPool) => inPool(offloaded.next),
    startThread: async (options) => (await import('./thread.ts')).startThread(options),
    logger,
    descriptors: watchDescriptors(),
    usage,
    timings: { eventLoopDelay: new Histogram(), fsync: fsyncTimes, cpuMs },
    boot: readBoot,
    countCpus: () => process.getBuiltinModule('node:os').availableParallelism(),
    heap: realHeap,
    hold: holdProcess,
    startBroker: async (options) => (await import('./broker-process.ts')).startBrokerProcess(options),
    async openLocalEtcd() {
      const { findProgram, start } = await import('./etcd-process.ts')
      const { connect, createSocketDirectory } = await import('./unix-sockets.ts')
      return { findProgram, start, connect, createSocketDirectory: (path) => createSocketDirectory(path, logger) }
    },
  }
}

/** Trims until the pool is garbage collected. The reference is weak because a process may create many hosts. */
function trimPeriodically(slabs: SlabPool): void {
  const pool = new WeakRef(slabs)
  const trimming = setInterval(() => {
    const slabs = pool.deref()
    if (slabs === undefined) clearInterval(trimming)
    else slabs.trim()
  }, TRIM_INTERVAL_MS).unref()
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

function usage(): Usage {
  const { active, idle } = performance.eventLoopUtilization()
  const { fsRead, fsWrite } = process.resourceUsage()
  return {
    cpuSeconds: cpuMs() / 1000,
    busySeconds: active / 1000,
    idleSeconds: idle / 1000,
    diskBytes: process.platform === 'linux' ? { read: fsRead * IO_BLOCK_SIZE, write: fsWrite * IO_BLOCK_SIZE } : null,
    residentBytes: residentSize(),
    startedAtSeconds: performance.timeOrigin / 1000,
  }
}

/** Reading the RSS takes a file descriptor on Linux. If none is free, the peak RSS is used instead. */
function residentSize(): number {
  try {
    return process.memoryUsage.rss()
  } catch {
    return process.resourceUsage().maxRSS * 1024
  }
}

class StreamLogger implements Logger {
  level: LogLevel
  readonly #format: LogFormat
  readonly #write: (line: string) => void

  constructor(level: LogLevel, format: LogFormat, write: (line: string) => void) {
    this.level = level
    this.#format = format
    this.#write = write
  }

  debug(message: string, fields?: LogFields): void {
    this.#log('debug', message, fields)
  }

  info(message: string, fields?: LogFields): void {
    this.#log('info', message, fields)
  }

  warn(message: string, fields?: LogFields): void {
    this.#log('warn', message, fields)
  }

  error(message: string, fields?: LogFields): void {
    this.#log('error', message, fields)
  }

  #log(level: LogLevel, message: string, fields?: LogFields): void {
    if (logLevels.indexOf(level) < logLevels.indexOf(this.level)) return
    const line = this.#format === 'json' ? jsonLogLine : logLine
    this.#write(`${line(realClock.now(), level, message, fields)}\n`)
  }
}
