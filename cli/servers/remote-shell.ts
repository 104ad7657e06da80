// Root's shell on a server, behind one process of ssh. Commands go through the standard input, so that no secret is in
// a command line, which every user of the server can see and which sudo logs.
//
// After a command the shell prints a random marker on both streams, and the exit code with the one on the output.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'

const LOGGED_IN = 'milena has logged in'
/** Every login shell reads this alike. With `-n`, sudo fails instead of asking for a password. */
const ROOT_SHELL = `sh -c 'echo ${LOGGED_IN}; [ $(id -u) = 0 ] || exec sudo -nH sh; exec sh'`
/** The PATH of sudo lacks /usr/local on some systems. SendEnv and SetEnv must not change what programs print. */
const SET_UP = 'cd /; PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin; export LC_ALL=C SYSTEMD_COLORS=0'
const CHUNK_SIZE = 256 * 1024
/** The slowest command installs the dependencies of the npm package. */
const TIMEOUT_MINUTES = 15

export interface Reply {
  /** Of the command, or else of ssh. null if ssh could not start, or was ended by a signal. */
  readonly exitCode: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Runs one command at a time. Once `hasEnded`, each reply tells how ssh has ended. */
export class RemoteShell {
  hasEnded = false
  /** The server has accepted the login, although sudo may have refused. */
  hasLoggedIn = false
  readonly #child: ChildProcessWithoutNullStreams
  readonly #marker = randomBytes(16).toString('hex')
  readonly #printed = { stdout: '', stderr: '' }
  #exitCode: number | null = null
  #wake = () => {}

  /** Without `user`, ssh chooses one. */
  constructor(host: string, user: string | undefined, options: readonly string[]) {
    this.#child = spawn('ssh', [...options, ...(user === undefined ? [] : [`-l${user}`]), host, ROOT_SHELL])
    for (const name of ['stdout', 'stderr'] as const) {
      this.#child[name].setEncoding('utf8').on('data', (text: string) => {
        this.#printed[name] += text
        this.#wake()
      })
    }
    // A pipe that closes early shows in the exit code.
    this.#child.stdin.on('error', () => {})
    this.#child.on('error', ({ message }) => {
      this.#printed.stderr += `ssh cannot run: ${message}\n`
    })
    this.#child.on('close', (exitCode) => {
      this.hasEnded = true
      this.#exitCode = this.#child.pid === undefined ? null : exitCode
      this.#wake()
    })
  }

  /** `show` gets what ssh prints meanwhile, which may be a request to touch a key or to open a link. */
  async logIn(show: (text: string) => void): Promise<Reply> {
    const listener = (text: string) => {
      const shown = text.replace(this.#marker, '').replaceAll('\r', '').trim()
      if (shown !== '') show(shown)
    }
    this.#child.stderr.on('data', listener)
    const reply = await this.run(SET_UP)
    this.#child.stderr.off('data', listener)
    this.hasLoggedIn = reply.stdout.includes(LOGGED_IN)
    return { ...reply, stdout: reply.stdout.replace(LOGGED_IN, '') }
  }

  /** `command` must not read the standard input. */
  run(command: string): Promise<Reply> {
    this.#child.stdin.write(`${command}; ${this.#ending}\n`)
    return this.#reply()
  }

  /** Writes `bytes` to the file that the shell word `path` names. */
  async upload(bytes: Uint8Array, path: string, onSent: (size: number) => void): Promise<Reply> {
    // The bytes follow only after the shell has read this line. If head fails, the shell must not run the rest of them.
    const ready = await this.run(`${this.#ending}; head -c ${bytes.length} > ${path} || exit`)
    if (this.hasEnded) return ready
    for (let position = 0; position < bytes.length && this.#child.stdin.writable; position += CHUNK_SIZE) {
      onSent(position)
      await new Promise((resolve) => this.#child.stdin.write(bytes.subarray(position, position + CHUNK_SIZE), resolve))
    }
    return await this.#reply()
  }

  /** A command that is running goes on to its end. */
  close(): void {
    this.#child.stdin.end()
  }

  get #ending(): string {
    return `echo ${this.#marker} $?; echo ${this.#marker} >&2`
  }

  async #reply(): Promise<Reply> {
    const timer = setTimeout(() => {
      this.#printed.stderr += `\nno response within ${TIMEOUT_MINUTES} minutes\n`
      this.#child.kill()
    }, TIMEOUT_MINUTES * 60_000)
    return await this.#awaitMarkers().finally(() => clearTimeout(timer))
  }

  async #awaitMarkers(): Promise<Reply> {
    const printed = this.#printed
    for (;;) {
      const output = new RegExp(`${this.#marker} (\\d+)\n`).exec(printed.stdout)
      const errors = new RegExp(`${this.#marker}\n`).exec(printed.stderr)
      if (output && errors) {
        printed.stdout = output.input.slice(output.index + output[0].length)
        printed.stderr = errors.input.slice(errors.index + errors[0].length)
        const [stdout, stderr] = [output.input.slice(0, output.index), errors.input.slice(0, errors.index)]
        return { exitCode: Number(output[1]), stdout, stderr }
      }
      if (this.hasEnded) return { exitCode: this.#exitCode, ...printed }
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }
}
