// The regular expressions of a schema. RE2 matches in linear time, and so has no lookarounds or backreferences.

import { RE2JS } from 're2js'
import { type Place, quote } from '../place.ts'
import { SchemaError } from '../schema.ts'

/** A pattern is compiled before its cost is known, and `a{1000}` alone becomes 1,000 instructions. */
const MAX_PATTERN_LENGTH = 1000
const STEPS_PER_CHARACTER = 50
/** With the flag `(?i)`, the compiler visits every code point of a range such as `[a-\uffff]`. */
const STEPS_PER_CASELESS_CHARACTER = 1000
const STEPS_PER_INSTRUCTION = 10
/** Matching takes at worst every instruction for every character. */
const MATCH_WORK_PER_STEP = 4

/** It lives for one operation, so that a cached schema holds no compiled patterns. */
export class Patterns {
  readonly #compiled = new Map<string, RE2JS>()

  matches(pattern: string, text: string, place: Place): boolean {
    const compiled = this.#compiled.get(pattern) ?? this.#compile(pattern, place)
    place.spend(5 + (compiled.programSize() * text.length) / MATCH_WORK_PER_STEP)
    return compiled.matcher(text).find()
  }

  #compile(pattern: string, place: Place): RE2JS {
    if (pattern.length > MAX_PATTERN_LENGTH) {
      throw new SchemaError('limit', place.say(`the pattern has more than ${MAX_PATTERN_LENGTH} characters`))
    }
    const ignoresCase = /\(\?[a-zU-]*i/.test(pattern)
    place.spend(pattern.length * (ignoresCase ? STEPS_PER_CASELESS_CHARACTER : STEPS_PER_CHARACTER))
    let compiled: RE2JS
    try {
      compiled = RE2JS.compile(RE2JS.translateRegExp(pattern))
    } catch (error) {
      const reason = quote(error instanceof Error ? error.message : String(error))
      throw new SchemaError('limit', place.say(`the pattern ${quote(pattern)} is not supported by RE2: ${reason}`))
    }
    place.spend(compiled.programSize() * STEPS_PER_INSTRUCTION)
    this.#compiled.set(pattern, compiled)
    return compiled
  }
}
