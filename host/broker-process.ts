// Another broker, as a process of this machine that ends when this one does.

export interface BrokerProcessOptions {
  /** The data directory, and the only setting that a process list shows. */
  readonly directory: string
  /** They reach the process through a pipe, so they may hold secrets. */
  readonly properties: Readonly<Record<string, string>>
  /** A program and its arguments, which gets the broker's command as further arguments; empty for none. */
  readonly wrapper: readonly string[]
  /** The limit for V8's old generation, in bytes. null: a core, which inherits that limit and the environment. */
  readonly heapSize: number | null
  readonly onLine: (line: string) => void
  readonly onHeartbeat: (heartbeat: Heartbeat) => void
  /** Called once, when the broker accepts requests. */
  readonly onReady: () => void
}

/** What the process reports in each interval, also while its event loop is held up. */
export interface Heartbeat {
  /** Changes as long as the event loop turns. */
  readonly turnCount: number
  /** The CPU time of all threads since the start. */
  readonly cpuMs: number
  readonly residentSize: number
}

export const HEARTBEAT_INTERVAL_MS = 1000
/** A heartbeat is a line of the standard output: this prefix and the three numbers. */
export const HEARTBEAT_PREFIX = 'milena pulse '

/** The reason of a process that has ended because it needed more than its `heapSize`. */
export const heapFullReason = (heapSize: number): string => `its heap of ${Math.floor(heapSize / 2 ** 20)} MiB was full`

export interface BrokerProcess {
  /** Resolves, to the reason, when the process has ended or could not be started. */
  readonly ended: Promise<string>
  /** Replaces the values of TLS stores. The broker takes them over within five seconds, without a restart. */
  renew(properties: Readonly<Record<string, string>>): void
  /** Asks for a clean shutdown, and kills the process if that takes too long. */
  stop(): void
  kill(): void
}

export type StartBrokerProcess = (options: BrokerProcessOptions) => Promise<BrokerProcess>

/**
 * Set in the environment of such a process. Its standard input has one line of properties, then one for each renewal,
 * and its end means stop.
 */
export const SUPERVISED_VARIABLE = 'MILENA_SUPERVISED'
