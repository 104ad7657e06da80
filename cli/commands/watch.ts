// `--watch`: repeats a view until Ctrl-C.

import { type Command, InvalidArgumentError } from 'commander'
import { ClientError } from '../../client/errors.ts'
import { abortable } from '../../host/scheduling/sleep.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'
import { duration } from '../options.ts'

export interface WatchOptions {
  readonly watch?: boolean
  readonly interval?: number
}

const DEFAULT_INTERVAL_MS = 2000
const MIN_INTERVAL_MS = 100
const CLEAR_SCREEN = '\x1b[H\x1b[2J'

export function watchable(command: Command): Command {
  return command
    .option('-w, --watch', 'Repeat until Ctrl-C; with --json, one document each time')
    .option('--interval <duration>', 'The time between two views (default: 2s)', (text) => {
      if (duration(text) < MIN_INTERVAL_MS) throw new InvalidArgumentError(`Write at least ${MIN_INTERVAL_MS}ms.`)
      return duration(text)
    })
}

/** `load` resolves to the function that prints. After the first view, a lost connection is only a warning. */
export async function showOrWatch(context: Context, options: WatchOptions, load: () => Promise<() => void>) {
  if (!options.watch && options.interval === undefined) return (await load())()
  const { output } = context
  const client = await context.kafka()
  const signal = context.interruption()
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    try {
      if (!isFirst) await client.sleep(options.interval ?? DEFAULT_INTERVAL_MS, signal)
      const print = await abortable(load(), signal)
      if (!output.isJson && output.isTerminal) await output.write(CLEAR_SCREEN)
      else if (!output.isJson && !isFirst) output.line()
      context.exitCode = ExitCode.OK
      print()
    } catch (error) {
      if (error === signal.reason) return
      if (isFirst || !(error instanceof ClientError && error.isConnectionLoss)) throw error
      output.warn(error.message)
    }
  }
}
