// Runs a command line. The broker's modules are loaded only for `serve`.

import { helpText, parseArguments, UsageError } from './arguments.ts'
import { version } from './version.ts'

/** Hooks into the phases of a broker's start. */
export interface Phases {
  /** Called when the broker's modules are loaded, before it starts. */
  readonly whenLoaded: () => void
  /** Called when the broker accepts requests. */
  readonly whenUp: () => void
}

/** Resolves to the exit code. */
export async function run(words: readonly string[], { whenLoaded, whenUp }: Phases): Promise<number> {
  try {
    const command = parseArguments(words)
    if (command.name === 'help') process.stdout.write(helpText)
    if (command.name === 'version') process.stdout.write(`${version()}\n`)
    if (command.name === 'cluster') return await (await import('./cluster.ts')).cluster(command)
    if (command.name === 'audit') return await (await import('./audit.ts')).verifyAudit(command)
    if (command.name !== 'serve') return 0
    const { serve } = await import('./serve.ts')
    whenLoaded()
    return await serve(command, whenUp)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    process.stderr.write(`milena: ${error.message}\n`)
    return 2
  }
}
