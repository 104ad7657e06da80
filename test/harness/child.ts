// A process that a test has started. None outlives the test's own process.

import { type ChildProcess, spawn } from 'node:child_process'
import { until, WAIT_LIMIT_MS } from './until.ts'

/** Short, because tests act on a line at once, and some report when it came. */
const LINE_POLL_MS = 10

export interface ChildOptions {
  readonly cwd?: string
  readonly input?: string
  /** Added to the test's own environment. */
  readonly env?: NodeJS.ProcessEnv
}

const children = new Set<ChildProcess>()
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1))

/** A process and the lines it prints (standard output and error as they come). */
export class Child {
  readonly lines: string[] = []
  onLine: (line: string) => void = () => {}
  readonly #process: ChildProcess
  readonly #exit: Promise<number>
  readonly #command: string

  constructor(command: string, args: readonly string[], options: ChildOptions = {}) {
    this.#command = `${command.split('/').at(-1)} ${args.join(' ')}`
    const child = spawn(command, args, { cwd: options.cwd, env: { ...process.env, ...options.env } })
    this.#process = child
    children.add(child)
    for (const stream of [child.stdout, child.stderr]) {
      let rest = ''
      stream.setEncoding('utf8').on('data', (text: string) => {
        const parts = (rest + text).split('\n')
        rest = parts.pop() ?? ''
        for (const line of parts) this.#take(line)
      })
      stream.on('end', () => rest && this.#take(rest))
    }
    child.stdin.on('error', () => {}) // a command may end before it has read its input: its exit code tells
    child.stdin.end(options.input ?? '')
    this.#exit = new Promise((resolve) => {
      child.on('error', (error) => {
        this.#take(error.message)
        children.delete(child)
        resolve(127)
      })
      child.on('close', (code) => {
        children.delete(child)
        resolve(code ?? 128)
      })
    })
  }

  get pid(): number | undefined {
    return this.#process.pid
  }

  get running(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null
  }

  /** The exit code, or the signal that has ended the process; null while it runs. */
  get status(): number | NodeJS.Signals | null {
    return this.#process.exitCode ?? this.#process.signalCode
  }

  get output(): string {
    return this.lines.map((line) => `${line}\n`).join('')
  }

  /** Resolves to the match in the first line that has one. Rejects if the process ends without such a line. */
  async printed(pattern: RegExp, limitMs = WAIT_LIMIT_MS): Promise<RegExpExecArray> {
    const find = () => this.lines.find((line) => pattern.test(line))
    await until(`a line like ${pattern}`, () => find() || !this.running, { limitMs, pollMs: LINE_POLL_MS })
    // The last lines can arrive after the exit.
    if (!this.running) await this.exited()
    const line = find()
    if (line !== undefined) return pattern.exec(line)!
    throw new Error(`the process ended with ${this.status} before a line like ${pattern}:\n${this.lines.join('\n')}`)
  }

  #take(line: string): void {
    this.lines.push(line)
    this.onLine(line)
  }

  kill(signal: NodeJS.Signals): void {
    this.#process.kill(signal)
  }

  /** Resolves to the exit code, also if the process had already ended. */
  stop(signal: NodeJS.Signals): Promise<number> {
    this.kill(signal)
    return this.exited()
  }

  /** The exit code; a process that is still there after the limit is killed, which is an error. */
  async exited(limitMs = WAIT_LIMIT_MS): Promise<number> {
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<undefined>((resolve) => {
      timer = setTimeout(resolve, limitMs, undefined)
    })
    const code = await Promise.race([this.#exit, timeout])
    clearTimeout(timer)
    if (code !== undefined) return code
    this.kill('SIGKILL')
    await this.#exit
    throw new Error(`${this.#command}: still running after ${limitMs / 1000} s\n${tail(this.lines)}`)
  }
}

export function tail(lines: readonly string[]): string {
  return lines.slice(-15).join('\n')
}
