// Matches the patterns of subscriptions against clients, with RE2 and therefore in linear time. Kafka uses Java's
// regular expressions; a pattern that RE2 cannot compile, or would read differently, is refused when it is set.

import { createRequire } from 'node:module'
import type { RE2JS } from 're2js'
import { fullIpv6 } from '../../../host/ip-address.ts'
import { programSize } from '../regex-size.ts'
import type { ClientAttributes, Subscription } from './subscription.ts'

export type Engine = typeof RE2JS

/** Instructions of all patterns that are kept compiled. */
const MAX_COMPILED_SIZE = 1_000_000
/** Java reads `[a-z&&[^b]]` and `[a[b]]` as operations on sets, RE2 as literal characters. */
const SET_OPERATION = /\[\^?\]?[^[\]]*(\[|&&)/
const ESCAPED = /\\Q.*?(\\E|$)|\\./gs

/** Loaded at the first pattern. With require(), since a failed import() fails again for the life of the process. */
export function loadEngine(): Engine {
  return createRequire(import.meta.url)('re2js').RE2JS
}

/** The compiled expression, or the reason why it cannot be matched as Java would match it. */
function compile(engine: Engine, expression: string): RE2JS | string {
  if (SET_OPERATION.test(expression.replace(ESCAPED, '_'))) return 'character classes cannot be nested or intersected'
  try {
    return engine.compile(expression)
  } catch (error) {
    return `${messageOf(error)} (the syntax is RE2's)`
  }
}

const messageOf = (error: unknown) => (error as Error).message

export class Matcher {
  readonly #load: () => Engine
  #engine: Engine | null = null
  readonly #compiled = new Map<string, RE2JS | string>()
  #compiledSize = 0

  constructor(load = loadEngine) {
    this.#load = load
  }

  get isLoaded(): boolean {
    return this.#engine !== null
  }

  /** null when the engine is loaded; else the reason why it is not. A later call tries again. */
  load(): string | null {
    try {
      this.#engine ??= this.#load()
      return null
    } catch (error) {
      return `the package re2js cannot be loaded: ${messageOf(error)}`
    }
  }

  /** null when the expression can be matched; else the reason why it cannot. */
  faultOf(expression: string): string | null {
    const compiled = this.load() ?? this.#compile(expression)
    return typeof compiled === 'string' ? compiled : null
  }

  /** A pattern that cannot be compiled matches no client, and neither does any while the engine is not loaded. */
  isMatch({ match }: Subscription, client: ClientAttributes): boolean {
    return match.every((pattern) => {
      if (pattern === null) return false
      const compiled = this.#compile(pattern.expression)
      if (typeof compiled === 'string') return false
      const value = client[pattern.attribute]
      // A pattern that was written for Kafka expects an IPv6 address in full.
      const isIpv6 = pattern.attribute === 'client_source_address' && value.includes(':')
      return compiled.matches(value) || (isIpv6 && compiled.matches(fullIpv6(value)))
    })
  }

  #compile(expression: string): RE2JS | string {
    if (this.#engine === null) return 'the package re2js is not loaded'
    let compiled = this.#compiled.get(expression)
    if (compiled === undefined) {
      const size = programSize(expression)
      if (this.#compiledSize + size > MAX_COMPILED_SIZE) {
        this.#compiled.clear()
        this.#compiledSize = 0
      }
      compiled = compile(this.#engine, expression)
      this.#compiled.set(expression, compiled)
      this.#compiledSize += size
    }
    return compiled
  }
}
