// Runs the built `milena` command as a user would, with a home directory of its own.

import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'

const COMMAND_LIMIT_MS = 180_000

export type CliSuite = (cli: Cli, report: Report) => Promise<void>

export interface CommandOptions {
  /** null leaves the standard input open. */
  readonly input?: string | Uint8Array | null
  /** Added to the environment; undefined removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** The default is 0. */
  readonly exitCode?: number
}

export interface Printed {
  readonly stdout: string
  readonly stderr: string
  /** The standard output, undecoded. */
  readonly bytes: Buffer
}

export interface Running {
  readonly child: ChildProcessWithoutNullStreams
  /** So far. */
  printed(): Printed
  /** Rejects unless the exit code is the expected one. */
  readonly ended: Promise<Printed>
}

export interface CliTarget {
  readonly kind: 'milena' | 'kafka'
  readonly bootstrap: string
  /** The REST API, the password of its user admin, and where its instances are kept; null with Apache Kafka. */
  readonly service: { readonly url: string; readonly password: string; readonly instancesPath: string } | null
}

export class Cli {
  readonly target: CliTarget
  /** The working and home directory of the commands. */
  readonly directory: string
  readonly #command: string
  readonly #env: NodeJS.ProcessEnv

  /** Commands go to the target through MILENA_BOOTSTRAP and MILENA_SERVICE. */
  constructor(target: CliTarget, directory: string) {
    this.target = target
    this.directory = directory
    this.#command = join(directory, 'bin', 'milena')
    mkdirSync(dirname(this.#command), { recursive: true })
    symlinkSync(milenaCommand(join(import.meta.dirname, '..', '..', '..'))[0]!, this.#command)
    this.#env = {
      PATH: [dirname(this.#command), dirname(process.execPath), process.env['PATH']].join(':'),
      HOME: directory,
      MILENA_BOOTSTRAP: target.bootstrap,
      MILENA_SERVICE: target.service?.url,
    }
  }

  /** `words` is a list, or a string that is split at spaces. */
  run(words: string | readonly string[], options: CommandOptions = {}): Promise<Printed> {
    return this.start(words, options).ended
  }

  /** Adds --json, and parses the standard output. */
  async json<T = unknown>(words: string | readonly string[], options: CommandOptions = {}): Promise<T> {
    return JSON.parse((await this.run([...listOf(words), '--json'], options)).stdout)
  }

  start(words: string | readonly string[], options: CommandOptions = {}): Running {
    return this.#spawn(process.execPath, [this.#command, ...listOf(words)], options)
  }

  /** Runs a bash script with pipefail, in which `milena` is the command. */
  shell(script: string, options: CommandOptions = {}): Promise<Printed> {
    return this.#spawn('bash', ['--norc', '-o', 'pipefail', '-c', script], options).ended
  }

  /** Returns the path. */
  writeFile(name: string, contents: string | Uint8Array): string {
    writeFileSync(join(this.directory, name), contents)
    return join(this.directory, name)
  }

  #spawn(program: string, args: readonly string[], { input = '', env, exitCode = 0 }: CommandOptions): Running {
    const options = { cwd: this.directory, env: { ...this.#env, ...env }, timeout: COMMAND_LIMIT_MS }
    const child = spawn(program, args, { ...options, killSignal: 'SIGKILL' })
    const kill = () => child.kill('SIGKILL')
    process.on('exit', kill)
    const [out, err]: [Buffer[], Buffer[]] = [[], []]
    child.stdout.on('data', (chunk) => out.push(chunk))
    child.stderr.on('data', (chunk) => err.push(chunk))
    child.stdin.on('error', () => {}) // A command may end before it has read its input.
    if (input !== null) child.stdin.end(input)
    const printed = (): Printed => {
      const bytes = Buffer.concat(out)
      return { bytes, stdout: bytes.toString(), stderr: Buffer.concat(err).toString() }
    }
    const ended = new Promise((resolve) => child.on('close', (code, signal) => resolve(code ?? signal))).then(
      (code) => {
        process.off('exit', kill)
        const { stdout, stderr } = printed()
        assert.equal(code, exitCode, `${args.slice(1).join(' ')}: exit code ${code}\n${stdout.slice(-2000)}${stderr}`)
        return printed()
      },
    )
    // A check that fails earlier does not await it.
    ended.catch(() => {})
    return { child, printed, ended }
  }
}

const listOf = (words: string | readonly string[]) => (typeof words === 'string' ? words.split(' ') : words)
