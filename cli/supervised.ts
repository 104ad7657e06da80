// A child process that cannot outlive this one.
//
// It runs in a process group of its own, so that Ctrl-C reaches only the parent, which stops its children in order. A
// small shell in that group waits for the end of a pipe from the parent, and then sends SIGTERM to the group. That
// covers kill -9 of the parent. Windows needs neither: there the children end with their parent.

import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

const GUARD = `exec 3<&0 </dev/null; /bin/sh -c 'trap "" TERM; read _; kill 0; kill -CONT 0' <&3 & exec "$@" 3<&-`
/** A broker hands over its partitions for at most 5 s, and then flushes its logs. */
const STOP_TIMEOUT_MS = 60_000

export interface SupervisedOptions {
  readonly env?: NodeJS.ProcessEnv
  readonly onOutput: (line: string) => void
  readonly onErrorOutput: (line: string) => void
}

export class Supervised {
  /** Resolves to the exit code, or to the name of the signal or the error that ended the process. */
  readonly ended: Promise<number | string>
  readonly #child: ChildProcess
  #isRunning = true

  constructor(command: string, args: readonly string[], { env, onOutput, onErrorOutput }: SupervisedOptions) {
    const child =
      process.platform === 'win32'
        ? spawn(command, args, { env })
        : spawn('/bin/sh', ['-c', GUARD, 'sh', command, ...args], { env, detached: true })
    this.#child = child
    createInterface({ input: child.stdout }).on('line', onOutput)
    createInterface({ input: child.stderr }).on('line', onErrorOutput)
    this.ended = new Promise<number | string>((resolve) => {
      child.on('error', (error) => resolve(error.message))
      child.on('close', (code, signal) => resolve(code ?? signal ?? 'an unknown cause'))
    }).finally(() => {
      this.#isRunning = false
    })
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Asks the process to end, also if it is suspended, and kills it if it does not. */
  async stop(): Promise<number | string> {
    this.#child.kill('SIGTERM')
    if (process.platform !== 'win32') this.#child.kill('SIGCONT')
    const timer = setTimeout(() => this.kill(), STOP_TIMEOUT_MS)
    return this.ended.finally(() => clearTimeout(timer))
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}
