// The regular expressions of a schema, which are those of ECMA-262. They backtrack, and their work cannot be counted in
// steps, so an operation that may run one has a deadline.

import { type Context, createContext, Script } from 'node:vm'
import { RE2JS } from 're2js'
import { type Place, quote } from '../place.ts'
import { SchemaError } from '../schema.ts'

/** The deadline cannot interrupt V8 while it compiles a pattern. */
const MAX_PATTERN_LENGTH = 10_000
/** RE2 expands repetitions, so that `a{1000}` alone becomes 1,000 instructions. */
const MAX_RE2_LENGTH = 1000
const STEPS_PER_CHARACTER = 10
const STEPS_PER_INSTRUCTION = 10
const DEADLINE_MS = 2000
/** A large value gets more time: 5 s for a million characters. */
const CHARACTERS_PER_MS = 200

const CALL = new Script('operation()')
let context: Context | undefined

/** No timer fires during a match. The timeout of a script does, in a broker's worker and in the command line alike. */
export function withDeadline<Result>(inputSize: number, operation: () => Result): Result {
  const timeout = DEADLINE_MS + Math.floor(inputSize / CHARACTERS_PER_MS)
  context ??= createContext()
  context.operation = operation
  try {
    return CALL.runInContext(context, { timeout, displayErrors: false })
  } catch (error) {
    // The error belongs to the script's context, so it is no instance of this context's Error.
    if (Object(error).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    throw new SchemaError('limit', `Matching the schema's patterns takes more than ${timeout} ms.`)
  } finally {
    context.operation = undefined
  }
}

type Matcher = Pick<RegExp, 'test'>

/** Schemas are also written for the validators of Java, Go and Python. The first dialect that compiles is used. */
const DIALECTS: readonly ((pattern: string, place: Place) => Matcher | undefined)[] = [
  (pattern) => ecmaScript(pattern, 'u'),
  (pattern, place) => {
    if (pattern.length > MAX_RE2_LENGTH) return undefined
    const compiled = RE2JS.compile(RE2JS.translateRegExp(pattern))
    place.spend(compiled.programSize() * STEPS_PER_INSTRUCTION)
    return { test: (text) => compiled.matcher(text).find() }
  },
  // Without the flag `u`, an escape such as `\p` or `\A` would silently stand for its letter.
  (pattern) => (/\\[AGHPQRVXZaehpz]/.test(pattern) ? undefined : ecmaScript(pattern, '')),
]

/** Also takes leading flags such as `(?i)`, and needless escapes such as `\-`. */
function ecmaScript(pattern: string, mode: 'u' | ''): RegExp {
  const [prefix = '', flags = ''] = /^\(\?([ims]+)\)/.exec(pattern) ?? []
  const inHex = (_: string, character: string) => `\\x${character.charCodeAt(0).toString(16)}`
  return new RegExp(pattern.slice(prefix.length).replace(/\\([ -/:-@[-`{-~])/g, inHex), flags + mode)
}

/** It lives for one operation, so that a cached schema holds no compiled patterns. */
export class Patterns {
  readonly #compiled = new Map<string, Matcher>()

  matches(pattern: string, text: string, place: Place): boolean {
    const matcher = this.#compiled.get(pattern) ?? compile(pattern, place)
    this.#compiled.set(pattern, matcher)
    place.spendOn(text)
    try {
      return matcher.test(text)
    } catch (error) {
      // V8 throws if the compiled pattern or its stack for backtracking is too large.
      throw unusable(pattern, error, place)
    }
  }
}

function compile(pattern: string, place: Place): Matcher {
  if (pattern.length > MAX_PATTERN_LENGTH) {
    throw new SchemaError('limit', place.say(`the pattern has more than ${MAX_PATTERN_LENGTH} characters`))
  }
  place.spend(pattern.length * STEPS_PER_CHARACTER)
  let firstError: unknown
  for (const dialect of DIALECTS) {
    try {
      const matcher = dialect(pattern, place)
      if (matcher !== undefined) return matcher
    } catch (error) {
      if (error instanceof SchemaError) throw error
      firstError ??= error
    }
  }
  throw unusable(pattern, firstError, place)
}

function unusable(pattern: string, error: unknown, place: Place): SchemaError {
  const reason = String(error).split(': ').at(-1)
  return new SchemaError('limit', place.say(`the pattern ${quote(pattern)} cannot be run: ${reason}`))
}
