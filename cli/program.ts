// Runs a client command, and turns whatever ends it into a message and an exit code.

import { CommanderError } from 'commander'
import { UsageError } from './arguments.ts'
import { commandTree } from './command-tree.ts'
import { Context } from './context.ts'
import { CommandFailure, ExitCode } from './failure.ts'
import { helpText } from './help.ts'
import { escapeControls } from './output/escape.ts'
import { plainWords } from './routing.ts'

export const printHelp = (): void => void process.stdout.write(helpText)

/** Ends the process, because a connection attempt or a read of the standard input may still be pending. */
export async function runClientCommand(words: readonly string[]): Promise<never> {
  // The host's timers do not keep the process alive, and a command may wait for nothing else.
  setInterval(() => {}, 2 ** 30)
  const context = new Context()
  const { output } = context
  let exitCode = await execute(words, context).catch((error: unknown) => report(error, context))
  await output.flush()
  if (output.failure !== null && output.failure.code !== 'EPIPE') {
    output.note(`milena: the output cannot be written: ${output.failure.message}`)
    exitCode = ExitCode.FAILED
  }
  process.exit(exitCode)
}

async function execute(words: readonly string[], context: Context): Promise<ExitCode> {
  const [first, second] = plainWords(words)
  if (words[0] === '__complete') await (await import('./complete.ts')).complete(words.slice(1), context)
  else if (first === 'help') {
    const rest = words.toSpliced(words.indexOf('help'), 1)
    await (await commandTree(second, context)).parseAsync([...rest, '--help'], { from: 'user' })
  } else await (await commandTree(first, context)).parseAsync(words, { from: 'user' })
  return context.exitCode
}

async function report(error: unknown, { output }: Context): Promise<ExitCode> {
  // Commander has printed its message.
  if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.OK : ExitCode.USAGE
  if (error instanceof Error && error.name === 'AbortError') return output.failure ? ExitCode.OK : ExitCode.INTERRUPTED
  const { message, hint, exitCode } = await failureOf(error)
  output.note(`milena: ${escapeControls(message)}${hint === undefined ? '' : `\n${hint}`}`)
  return exitCode
}

/** Any other error is a bug, and is thrown on with its stack. */
async function failureOf(error: unknown): Promise<CommandFailure> {
  if (error instanceof CommandFailure) return error
  if (error instanceof UsageError) return new CommandFailure(error.message, ExitCode.USAGE)
  const { registryFailure } = await import('./connection/registry.ts')
  return registryFailure(error) ?? (await import('./kafka-failure.ts')).kafkaFailure(error)
}
