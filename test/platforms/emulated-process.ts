// A process under an emulator. Its output goes to a file, because Node under Wine cannot use a pipe of Linux.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from '../clients/harness.ts'
import { until } from '../harness/until.ts'

/** An emulated Node is about ten times slower than a native one. */
export const PATIENCE_MS = 300_000

export class EmulatedProcess {
  static readonly all: EmulatedProcess[] = []
  readonly #process: ChildProcess
  readonly #logPath: string
  readonly #exit: Promise<unknown>

  constructor([command, ...args]: readonly string[], cwd: string, env: Readonly<Record<string, string>>) {
    this.#logPath = join(cwd, `process-${EmulatedProcess.all.push(this)}.log`)
    const log = openSync(this.#logPath, 'a')
    this.#process = spawn(command!, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', log, log] })
    closeSync(log)
    this.#exit = once(this.#process, 'exit')
  }

  get output(): string {
    return readFileSync(this.#logPath, 'utf8')
  }

  get #hasEnded(): boolean {
    return this.#process.exitCode !== null || this.#process.signalCode !== null
  }

  async printed(pattern: RegExp): Promise<void> {
    await until(`output like ${pattern}`, () => this.#hasEnded || pattern.test(this.output), { limitMs: PATIENCE_MS })
    expect(this.output, pattern)
  }

  /** Resolves to the output, and rejects unless the process ends with `exitCode`. */
  async ended(exitCode = 0): Promise<string> {
    await until('the end of the process', () => this.#hasEnded, { limitMs: PATIENCE_MS })
    const status = this.#process.exitCode ?? this.#process.signalCode
    if (status !== exitCode) throw new Error(`the process ended with ${status}:\n${this.output.slice(-2000)}`)
    return this.output
  }

  /** Wine turns SIGINT into Ctrl-C. */
  interrupt(): void {
    this.#process.kill('SIGINT')
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#exit
  }
}
