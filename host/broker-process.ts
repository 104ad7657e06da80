// Another broker, as a process of this machine that ends when this one does.

export interface BrokerProcessOptions {
  /** The data directory, and the only setting that a process list shows. */
  readonly directory: string
  /** They reach the process through a pipe, so they may hold secrets. */
  readonly properties: Readonly<Record<string, string>>
  readonly onLine: (line: string) => void
  /** Called once, when the broker accepts requests. */
  readonly onReady: () => void
}

export interface BrokerProcess {
  /** Resolves, to the reason, when the process has ended or could not be started. */
  readonly ended: Promise<string>
  /** Asks for a clean shutdown, and kills the process if that takes too long. */
  stop(): void
  kill(): void
}

export type StartBrokerProcess = (options: BrokerProcessOptions) => Promise<BrokerProcess>

/** Set in the environment of such a process: its standard input has one line of properties, and its end means stop. */
export const SUPERVISED_VARIABLE = 'MILENA_SUPERVISED'
