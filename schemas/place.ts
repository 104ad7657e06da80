// Where an operation is within a schema or a value. Every walk in this folder moves from place to place, so the step
// budget and the depth limit are enforced here, and every error can say where it happened.

import { MAX_DEPTH, MAX_PROBLEMS, MAX_STEPS, MAX_VALUES, STEPS_PER_INPUT_BYTE } from './limits.ts'
import { SchemaError, type SchemaErrorReason } from './schema.ts'

/** Copying, comparing or hashing this many characters or bytes counts as one step. */
const CHARACTERS_PER_STEP = 32
const MAX_QUOTED_LENGTH = 100

interface Operation {
  readonly reason: SchemaErrorReason
  readonly maxSteps: number
  stepCount: number
  valueCount: number
}

export class Place {
  readonly #operation: Operation
  readonly #parent: Place | undefined
  readonly #key: string | number | undefined
  readonly #depth: number

  private constructor(operation: Operation, parent: Place | undefined, key: string | number | undefined) {
    this.#operation = operation
    this.#parent = parent
    this.#key = key
    this.#depth = parent === undefined ? 0 : parent.#depth + 1
  }

  /** Starts an operation with a full budget, which grows with the size of a record. Its errors get the reason. */
  static start(reason: SchemaErrorReason, recordSize = 0): Place {
    const maxSteps = MAX_STEPS + recordSize * STEPS_PER_INPUT_BYTE
    return new Place({ reason, maxSteps, stepCount: 0, valueCount: 0 }, undefined, undefined)
  }

  /** Goes one level down, to a member or an index. Without a key, the level does not show in the path. */
  at(key?: string | number): Place {
    this.spend(1)
    if (this.#depth >= MAX_DEPTH) throw new SchemaError('limit', `The nesting is deeper than ${MAX_DEPTH} levels.`)
    return new Place(this.#operation, this, key)
  }

  spend(steps: number): void {
    const { maxSteps } = this.#operation
    this.#operation.stepCount += steps
    if (this.#operation.stepCount > maxSteps) {
      throw new SchemaError('limit', `The schema or the value is too complex: it takes more than ${maxSteps} steps.`)
    }
  }

  /** Counts values that stay in memory. */
  retain(count: number): void {
    this.#operation.valueCount += count
    if (this.#operation.valueCount > MAX_VALUES) {
      throw new SchemaError('limit', `The record has more than ${MAX_VALUES} values.`)
    }
  }

  spendOn(data: { readonly length: number }): void {
    this.spend(1 + data.length / CHARACTERS_PER_STEP)
  }

  /** A sentence such as `$.items[2].price: expected a number.` */
  say(what: string): string {
    this.spend(10 + this.#depth)
    return `${this.#path()}: ${what}.`
  }

  error(what: string): SchemaError {
    const message = this.say(what)
    // A walk that tries alternatives makes many errors, and capturing their stacks would be most of its work.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    const error = new SchemaError(this.#operation.reason, message)
    Error.stackTraceLimit = stackTraceLimit
    this.spend(20)
    return error
  }

  #path(): string {
    if (this.#parent === undefined) return '$'
    const before = this.#parent.#path()
    if (this.#key === undefined) return before
    return typeof this.#key === 'number' ? `${before}[${this.#key}]` : `${before}.${shorten(this.#key)}`
  }
}

/** What a comparison has found, up to the limit. */
export class Problems {
  readonly sentences: string[] = []

  add(place: Place, what: string): void {
    if (this.sentences.length < MAX_PROBLEMS) this.sentences.push(place.say(what))
  }
}

export function shorten(text: string): string {
  return text.length > MAX_QUOTED_LENGTH ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text
}

export function quote(text: string): string {
  return JSON.stringify(shorten(text))
}

/** The first few of many names, for a message. */
export function listOf(names: Iterable<string>): string {
  const shown: string[] = []
  for (const name of names) {
    if (shown.length === 10) return `${shown.join(', ')}, …`
    shown.push(shorten(name))
  }
  return shown.join(', ')
}
