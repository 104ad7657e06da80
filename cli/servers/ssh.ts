// Runs scripts as root on a server, one at a time, over one connection. A connection that has broken is opened again.

import { CommandFailure, ExitCode } from '../failure.ts'
import { utf8Bytes } from '../init/private-files.ts'
import { shellWord } from '../output/escape.ts'
import type { Output } from '../output/output.ts'
import { lastLines, logIn, SSH_FAILED } from './login.ts'
import type { RemoteShell, Reply } from './remote-shell.ts'

const PROGRESS_MS = 1000

/** Methods reject with CommandFailure, whose code is UNREACHABLE or DENIED if there is no connection. */
export class SshConnection {
  readonly #host: string
  readonly #user: string | undefined
  readonly #output: Output
  #shell: RemoteShell | null = null
  #queue: Promise<unknown> = Promise.resolve()

  /** Without `user`, SSH's configuration decides. */
  constructor(host: string, user: string | undefined, output: Output) {
    this.#host = host
    this.#user = user
    this.#output = output
  }

  /** Resolves to the standard output. A script that takes long is shown as `activity`. */
  run(script: string, activity = 'waiting for the server'): Promise<string> {
    return this.#use(async (shell) => {
      const startMs = performance.now()
      const timer = setInterval(() => {
        this.#output.progress(`${this.#host}: ${activity} (${Math.round((performance.now() - startMs) / 1000)} s)`)
      }, PROGRESS_MS)
      // A script outlives an interrupted command, so the lock makes the next command wait for it.
      return await shell.run(piped(script, 'flock -o /opt')).finally(() => clearInterval(timer))
    })
  }

  async upload(bytes: Uint8Array, path: string, activity: string): Promise<void> {
    const show = (size: number) =>
      this.#output.progress(`${this.#host}: ${activity} (${Math.floor((100 * size) / bytes.length)} %)`)
    await this.#use((shell) => shell.upload(bytes, shellWord(path), show))
  }

  close(): void {
    this.#shell?.close()
  }

  #use(act: (shell: RemoteShell) => Promise<Reply>): Promise<string> {
    const result = this.#queue.then(async () => {
      if (this.#shell?.hasEnded !== false) this.#shell = await logIn(this.#host, this.#user, this.#output)
      const { exitCode, stdout, stderr } = await act(this.#shell)
      const { hasEnded } = this.#shell
      if (exitCode === 0 && !hasEnded) return stdout
      const reason = lastLines(stderr) || (hasEnded ? 'the connection has ended' : `exit code ${exitCode}`)
      const isLost = hasEnded && exitCode === SSH_FAILED
      throw new CommandFailure(`${this.#host}: ${reason}`, isLost ? ExitCode.UNREACHABLE : ExitCode.FAILED)
    })
    this.#queue = Promise.allSettled([result])
    return result
  }
}

export const isUnreachable = (error: unknown): error is CommandFailure =>
  error instanceof CommandFailure && error.exitCode === ExitCode.UNREACHABLE

/** A command that prints a string of bytes. printf is built into the shell, so no process has them as an argument. */
export const printing = (bytes: string): string =>
  `printf %s '${Buffer.from(bytes, 'latin1').toString('base64')}' | base64 -d`

/** A command that runs `script` as `user`. */
export const asUser = (user: string, script: string): string =>
  piped(script, `setpriv --reuid ${user} --regid ${user} --init-groups`)

/** With the braces, a script that is cut short does nothing. */
const piped = (script: string, wrapper: string): string =>
  `${printing(utf8Bytes(`{\n${script}\n} </dev/null\n`))} | ${wrapper} sh -e`
