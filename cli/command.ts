// Runs a command line. The broker's modules are loaded only for `serve`, and commander only for the client commands.

import type { SetV8Flag } from '../host/real/v8-flags.ts'
import { parseArguments, UsageError } from './arguments.ts'
import { isClientCommand } from './routing.ts'
import { version } from './version.ts'

/** Hooks into the phases of a broker's start. */
export interface Phases {
  /** Called when the command's modules are loaded, before it starts. */
  readonly whenLoaded: () => void
  /** Called when the broker accepts requests. */
  readonly whenUp: () => void
  /** Null on a V8 whose flags must stay as they are. */
  readonly setV8Flag: SetV8Flag | null
}

/** Resolves to the exit code. */
export async function run(words: readonly string[], { whenLoaded, whenUp, setV8Flag }: Phases): Promise<number> {
  if (isClientCommand(words)) {
    const { runClientCommand } = await import('./program.ts')
    whenLoaded()
    return await runClientCommand(words)
  }
  try {
    const command = parseArguments(words)
    if (command.name === 'help') (await import('./program.ts')).printHelp()
    if (command.name === 'version') process.stdout.write(`${version()}\n`)
    if (command.name === 'cluster') return await (await import('./cluster.ts')).cluster(command)
    if (command.name === 'check') return await (await import('./serve.ts')).check(command.serve)
    if (command.name !== 'serve') return 0
    const { serve } = await import('./serve.ts')
    whenLoaded()
    return await serve(command, whenUp, setV8Flag)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    process.stderr.write(`milena: ${error.message}\n`)
    return 2
  }
}
