// All that is done with a schema, as requests and results that can be copied between threads. In a broker this module
// runs in the thread of schema-worker.ts, and the parsed schemas never leave it.

import type { Clock } from '../../host/host.ts'
import { checkJsonSize } from '../../schemas/json.ts'
import { parseSchema } from '../../schemas/parse.ts'
import { type Schema, SchemaError, type SchemaErrorReason, type SchemaSource } from '../../schemas/schema.ts'
import { BoundedCache } from './bounded-cache.ts'

export interface TaskSchema extends SchemaSource {
  /** True applies the checks that only a new schema must pass. */
  readonly isNew?: boolean
}

export type Task = { readonly schema: TaskSchema } & (
  | { readonly kind: 'parse' | 'fingerprint' | 'serialize' | 'name' }
  | { readonly kind: 'normalize'; readonly isRequested?: boolean }
  | { readonly kind: 'compare'; readonly writer: TaskSchema }
  | { readonly kind: 'decode'; readonly body: Uint8Array; readonly maxLength?: number | undefined }
  // The bodies lie one behind the other, and `ends` has the position after each.
  | { readonly kind: 'validate'; readonly bodies: Uint8Array; readonly ends: Int32Array }
  | { readonly kind: 'encode'; readonly text: string; readonly message: string | undefined }
)

/** By the kind of task. The methods of Schema explain them. */
export interface Results {
  readonly parse: Pick<Schema, 'type' | 'text' | 'messages'>
  readonly normalize: string
  readonly fingerprint: string
  readonly serialize: string
  readonly compare: string[]
  readonly decode: string
  readonly encode: Uint8Array
  readonly name: Map<string, string>
  readonly validate: Validated
}

/** For the first `count` bodies of a task, and at least one. */
interface Validated {
  readonly count: number
  /** The messages, by the index of the body. */
  readonly faults: Map<number, string>
  /** The last of those bodies has exceeded a limit on time, size or depth. */
  readonly hasHitLimit: boolean
  readonly spentMs: number
}

export type Outcome =
  { readonly result: Results[Task['kind']] } | { readonly reason: SchemaErrorReason; readonly message: string }

/** Characters of source text. A parsed schema takes about twenty times its text. */
const MAX_CACHED_SIZE = 4 * 1024 * 1024
/** A job starts no further task after this time, so that other jobs get their turn. */
const SLICE_MS = 20
/** Nor after this many characters, because a few bytes can decode to megabytes. */
export const SLICE_SIZE = 256 * 1024

/** The returned function runs a job. It returns the outcomes of the job's first tasks, and at least one. */
export function serve(clock: Clock): (tasks: readonly Task[]) => Promise<Outcome[]> {
  const cache = new BoundedCache<Schema>(clock, MAX_CACHED_SIZE)
  return async (tasks) => {
    // The tasks of a job mostly share one schema, whose key is as long as its text.
    const ofJob = new Map<TaskSchema, Schema>()
    const parsed = async (source: TaskSchema): Promise<Schema> => {
      let schema = ofJob.get(source)
      if (schema !== undefined) return schema
      const { type, text, references = [], isNew = false } = source
      const key = JSON.stringify([type, isNew, text, ...references])
      schema = cache.get(key)
      if (schema === undefined) {
        schema = await parseSchema(source, { stored: !isNew })
        cache.set(key, schema, 0)
      }
      ofJob.set(source, schema)
      return schema
    }
    const endMs = clock.monotonic() + SLICE_MS
    const outcomes: Outcome[] = []
    let size = 0
    for (const task of tasks) {
      try {
        const result = await perform(task, parsed, clock)
        outcomes.push({ result })
        if (typeof result === 'string') size += result.length
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        outcomes.push({ reason: error.reason, message: error.message })
      }
      if (size >= SLICE_SIZE || clock.monotonic() >= endMs) break
    }
    return outcomes
  }
}

async function perform(
  task: Task,
  parsed: (source: TaskSchema) => Promise<Schema>,
  clock: Clock,
): Promise<Results[Task['kind']]> {
  const schema = await parsed(task.schema)
  switch (task.kind) {
    case 'parse':
      return { type: schema.type, text: schema.text, messages: schema.messages }
    case 'normalize':
      return schema.normalized(task.isRequested)
    case 'fingerprint':
      return schema.fingerprint()
    case 'serialize':
      return schema.serialized()
    case 'compare':
      return schema.problemsReading(await parsed(task.writer))
    case 'decode': {
      const text = schema.decode(task.body)
      checkJsonSize(text.length, task.maxLength)
      return text
    }
    case 'encode':
      return encodeInput(schema, task.text, task.message)
    case 'name':
      return schema.recordNames()
    case 'validate':
      return validateSome(schema, task.bodies, task.ends, clock)
  }
}

function validateSome(schema: Schema, bodies: Uint8Array, ends: Int32Array, clock: Clock): Validated {
  const startMs = clock.monotonic()
  const result = { count: 0, faults: new Map<number, string>(), hasHitLimit: false, spentMs: 0 }
  for (; result.count < ends.length && result.spentMs < SLICE_MS && !result.hasHitLimit; result.count++) {
    try {
      schema.validate(bodies.subarray(ends[result.count - 1] ?? 0, ends[result.count]))
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      result.faults.set(result.count, error.message)
      result.hasHitLimit = error.reason === 'limit'
    }
    result.spentMs = clock.monotonic() - startMs
  }
  return result
}

/** Encodes what a user has typed. Under the schema of a string, which many keys have, people leave out the quotes. */
export function encodeInput(schema: Schema, text: string, message: string | undefined): Uint8Array {
  try {
    return schema.encode(text, message)
  } catch (error) {
    if (!(error instanceof SchemaError) || /^\s*["[{]/.test(text)) throw error
    try {
      return schema.encode(JSON.stringify(text), message)
    } catch (asString) {
      throw asString instanceof SchemaError ? error : asString
    }
  }
}
