// The outside world as the broker sees it. Nothing but the implementations in host/real/ touches node:fs, node:net,
// timers, the clock or randomness, so that a whole cluster runs in one process on simulated time, disks and networks
// (host/simulated/).

import type { StartBrokerProcess } from './broker-process.ts'
import type { Disk } from './disk.ts'
import type { Http } from './http.ts'
import type { Inspection } from './inspection.ts'
import type { LocalEtcd } from './local-etcd.ts'
import type { SlabPool } from './memory/slab.ts'
import type { Histogram } from './metrics/histogram.ts'
import type { Network } from './network.ts'
import type { ObjectStore } from './object-store.ts'
import type { Failures } from './scheduling/failures.ts'
import type { Scheduler } from './scheduling/scheduler.ts'
import type { StartThread } from './thread.ts'

export interface Host {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly disk: Disk
  /** Where the files lie that the configuration names (config-file.ts), if `disk` is only in memory. */
  readonly configDisk?: Disk
  /**
   * What config providers give for a property now, if they gave `value` at the start; otherwise `value`. Absent where
   * there are no providers.
   */
  readonly resolveAgain?: (name: string, value: string) => string
  /** The variables of the process; absent on a simulated host. */
  readonly environment?: Readonly<Record<string, string | undefined>>
  /** Where the process may keep small files outside its data. Absent on a simulated host. */
  readonly stateDirectory?: string
  readonly network: Network
  readonly http: Http
  /** Stands in for the bucket that milena.remote.url names. Absent on a real host. */
  readonly bucket?: ObjectStore
  /** An object store in this directory. Absent on a simulated host. */
  readonly openDirectoryStore?: (path: string) => Promise<ObjectStore>
  /** Memory for batches, from a socket to the disk and on to consumers. */
  readonly slabs: SlabPool
  /**
   * For work that takes milliseconds of CPU time. The real host calls `inPool`, which uses Node's thread pool, or
   * works in pieces and awaits `nextTurn` between them. The simulated host calls `inline`.
   */
  readonly offload: <T>(inPool: (nextTurn: () => Promise<void>) => Promise<T>, inline: () => T) => Promise<T>
  /** Absent on a simulated host, where the caller does the thread's work inline. */
  readonly startThread?: StartThread | undefined
  readonly logger: Logger
  /** The background jobs that keep failing. Only the host of a broker's parts has it. */
  readonly failures?: Failures
  /** Runs assertions that are too costly for production, and must change nothing. Only a simulated host has it. */
  readonly verify?: (check: (inspection: Inspection) => void) => void
  /** Absent where open files have no limit. */
  readonly descriptors?: FileDescriptors
  /** The resource usage of the process; absent on a simulated host. */
  readonly usage?: () => Usage
  /** Absent on a simulated host. */
  readonly timings?: Timings
  /** The process runs one broker and no application, so a stall of the event loop is the broker's to report. */
  readonly ownsProcess?: boolean
  /** Absent or null where the operating system does not identify its boots. */
  readonly boot?: () => Boot | null
  /** The CPUs that the process may use. Absent on a simulated host. */
  readonly countCpus?: () => number
  /** Absent on a simulated host. */
  readonly heap?: Heap
  /** Keeps the process alive until cancelled, for work that must finish and may wait on nothing but timers. */
  readonly hold?: () => Timer
  /** Absent on a simulated host, and where the disk is only in memory. */
  readonly startBroker?: StartBrokerProcess | undefined
  /** Absent where `startBroker` is. */
  readonly openLocalEtcd?: (() => Promise<LocalEtcd>) | undefined
}

/** The process's limit of open files (ulimit -n), which files and connections share. */
export interface FileDescriptors {
  readonly limit: number
  readonly usedCount: number
  /** False: one more connection of a Kafka client would be refused. */
  readonly acceptsConnections: boolean
  /** Like `hasTooManyConnections`, but true earlier, so that Kafka clients leave room for other nodes and for REST. */
  readonly hasTooManyClients: boolean
  /** The connection that was just accepted has taken a reserved descriptor, and has to be closed. */
  readonly hasTooManyConnections: boolean
  /**
   * `closeIdleFile` is called while few descriptors are free, until it returns false: from within any call that opens a
   * file or accepts a connection. Returns the function that ends the subscription.
   */
  onShortage(closeIdleFile: () => boolean): () => void
}

export interface Boot {
  /** A UUID in hexadecimal, which differs between machines and changes when the machine starts. */
  readonly id: string
  /** Setting the machine's clock does not change it. */
  readonly uptimeMs: number
}

export interface Usage {
  readonly cpuSeconds: number
  /** The time for which the event loop was not idle. */
  readonly busySeconds: number
  readonly idleSeconds: number
  /** What has reached the devices, and not only the page cache. null outside Linux. */
  readonly diskBytes: { readonly read: number; readonly write: number } | null
  readonly residentBytes: number
  /** Since the Unix epoch. */
  readonly startedAtSeconds: number
}

export interface Timings {
  readonly eventLoopDelay: Histogram
  /** Of all disks of the process. */
  readonly fsync: Histogram
  /** The CPU time of the process so far. It is cheaper to read than `usage`. */
  cpuMs(): number
}

export interface Heap {
  /** The size of the old generation at which the process ends, in bytes. */
  maxSize(): number
  /** Bytes outside the young generation, garbage included. */
  oldSize(): number
  /** Collects all garbage, and blocks meanwhile. */
  collect(): void
}

export interface Clock {
  /** Wall-clock milliseconds since the Unix epoch (an integer); may step backwards. */
  now(): number
  /** Milliseconds since an arbitrary start, with fractions; never steps backwards. */
  monotonic(): number
  /** Present on a clock that can be in doubt about the time. To be read through earliest-time.ts. */
  earliest?(): number
}

export interface Timer {
  /** Idempotent; a cancelled timer never runs. */
  cancel(): void
}

export interface Timers {
  /** Runs once, `delayMs` or more from now. An open timer does not keep the process alive. */
  after(delayMs: number, run: () => void): Timer
  /** Runs after the I/O callbacks of this event-loop iteration, to coalesce their work into one write or one fsync. */
  endOfTurn(run: () => void): void
  /** Divides the time of each iteration among the work of this thread. */
  readonly scheduler: Scheduler
}

export interface Random {
  /** An integer in [0, below). */
  below(below: number): number
  /** Fills `target` and returns it. */
  fill(target: Uint8Array): Uint8Array
}

export type LogFields = Readonly<Record<string, unknown>>

/** No event has level `trace` or `fatal`. As a threshold, `trace` equals `debug` and `fatal` drops everything. */
export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'] as const
export type LogLevel = (typeof logLevels)[number]

/**
 * One line per event. Only the request log (broker/api/served-call.ts) writes one per request. `fields` are appended as
 * key=value.
 */
export interface Logger {
  /** Events below this level are dropped. It may change at any time. */
  level: LogLevel
  debug(message: string, fields?: LogFields): void
  info(message: string, fields?: LogFields): void
  warn(message: string, fields?: LogFields): void
  error(message: string, fields?: LogFields): void
}
