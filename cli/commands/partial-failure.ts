// For commands that work on several things, print what succeeded, and still have to report what failed.

import { ClientError } from '../../client/errors.ts'
import type { Context } from '../context.ts'
import { kafkaFailure } from '../kafka-failure.ts'
import { escapeControls } from '../output/escape.ts'

const MAX_MESSAGES = 10

/** Prints each distinct error, and sets the exit code to that of the first. */
export function reportErrors(context: Context, errors: readonly (ClientError | null)[]): void {
  const failures = errors.flatMap((error) => (error === null ? [] : [kafkaFailure(error)]))
  const [first] = failures
  if (first === undefined) return
  const messages = [...new Set(failures.map(({ message }) => message))]
  for (const message of messages.slice(0, MAX_MESSAGES)) context.output.note(`milena: ${escapeControls(message)}`)
  if (messages.length > MAX_MESSAGES) context.output.note(`milena: and ${messages.length - MAX_MESSAGES} more errors`)
  if (first.hint !== undefined) context.output.note(first.hint)
  context.exitCode ||= first.exitCode
}

/** Goes on after a broker has refused one name, and stops at any other error. */
export async function forEachName<Result>(
  context: Context,
  names: readonly string[],
  work: (name: string) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  const errors: ClientError[] = []
  for (const name of new Set(names)) {
    try {
      results.push(await work(name))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      errors.push(error)
      if (error.kind !== 'response') break
    }
  }
  if (results.length === 0 && errors.length === 1) throw errors[0]
  reportErrors(context, errors)
  return results
}
