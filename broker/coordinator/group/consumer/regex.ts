// Matches topic names in linear time with RE2JS, a port of the RE2/J that Kafka uses. With JavaScript's own engine, a
// client could cause unlimited backtracking. RE2JS is loaded at its first use, because most brokers never need it.

import type { RE2JS } from 're2js'
import { MAX_PROGRAM_SIZE, programSize } from '../../../config/regex-size.ts'

let engine: typeof RE2JS | null = null

export async function loadRegexEngine(): Promise<void> {
  engine ??= (await import('re2js')).RE2JS
}

export function isRegexEngineLoaded(): boolean {
  return engine !== null
}

/**
 * The limit is in UTF-16 code units. Compiling an expression of this length can block the event loop for 0.1 s. Kafka
 * has no limit, but a topic name has at most 249 characters.
 */
const MAX_LENGTH = 4096

/** Returns null for a valid expression, and otherwise an error message in Kafka's wording. */
export function regexProblem(regex: string): string | null {
  if (regex.length > MAX_LENGTH) {
    return `SubscribedTopicRegex has ${regex.length} characters; the maximum is ${MAX_LENGTH}.`
  }
  if (programSize(regex) > MAX_PROGRAM_SIZE) return 'SubscribedTopicRegex is too complex: reduce its repetition counts.'
  const compiled = compile(regex)
  if (typeof compiled !== 'string') return null
  return `SubscribedTopicRegex \`${regex}\` is not a valid regular expression: ${compiled}.`
}

/** The matcher tests whole names. An invalid expression, which another broker may have accepted, matches nothing. */
export function regexMatcher(regex: string): (name: string) => boolean {
  const isTooLarge = regex.length > MAX_LENGTH || programSize(regex) > MAX_PROGRAM_SIZE
  const compiled = isTooLarge ? 'too large' : compile(regex)
  return typeof compiled === 'string' ? () => false : (name) => compiled.matches(name)
}

function compile(regex: string): RE2JS | string {
  if (engine === null) throw new Error('assertion: an expression is compiled before its engine is loaded')
  try {
    return engine.compile(regex)
  } catch (error) {
    if (error instanceof Error && error.name === 'RE2JSSyntaxException') return descriptionOf(error)
    throw error
  }
}

/** Extracts WHAT from `error parsing regexp: WHAT: `WHERE``, the part that Kafka reports. */
function descriptionOf({ message }: Error): string {
  return message.replace(/^error parsing regexp: /, '').replace(/: `.*`$/s, '')
}
