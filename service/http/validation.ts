// From the bytes and the URL of a request to values that match a route's schemas, or to a 400 that names the mistake.

import type { TObject, TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/schema'
import { BadJson, type JsonLimits, type ParsedJson, parseJson } from '../../client/records/json-parse.ts'
import { ApiFailure, DMS_ERROR } from './failure.ts'
import { ERROR_CODES, PATTERN_RULE } from './route.ts'

export const BODY_LIMITS: JsonLimits = {
  // Bounds the recursion of everything that walks a body, here and in consumers.
  maxDepth: 64,
  // The largest request is a reset of 10,000 partitions, with four values each. Messages' bodies do not count.
  maxValues: 50_000,
}
const MAX_QUOTED_LENGTH = 200

/** The keywords of JSON Schema that this file follows. */
interface SchemaNode {
  readonly type?: string
  readonly properties?: Readonly<Record<string, SchemaNode>>
  readonly required?: readonly string[]
  readonly items?: SchemaNode
  readonly [ERROR_CODES]?: Readonly<Record<string, number>>
  readonly [PATTERN_RULE]?: string
}

const utf8 = new TextDecoder('utf-8', { fatal: true })
const validators = new WeakMap<TSchema, Validator>()

const notJson = (reason: string) => new ApiFailure(400, DMS_ERROR.bodyNotJson, `The request body ${reason}.`)

/** What the schema does not describe may be missing from `value`; see `parseJson`. Throws ApiFailure. */
export function parseBody(schema: TSchema, bytes: Uint8Array): ParsedJson {
  let text: string
  try {
    text = bytes.length === 0 ? '{}' : utf8.decode(bytes)
  } catch {
    throw notJson('is not valid UTF-8')
  }
  let parsed: ParsedJson
  try {
    parsed = parseJson(text, schema, BODY_LIMITS)
  } catch (error) {
    throw error instanceof BadJson ? notJson(`is ${error.message}`) : error
  }
  const { value } = parsed
  if (!validatorOf(schema).Check(value)) {
    removeOptionalNulls(schema, value)
    validate(schema, value, 'body', DMS_ERROR.invalidField)
  }
  return parsed
}

/** Names that the schema does not have are ignored. Throws ApiFailure. */
export function parseQuery(schema: TObject, query: URLSearchParams): unknown {
  const values: Record<string, unknown> = {}
  for (const [name, { type, items }] of Object.entries<SchemaNode>(schema.properties)) {
    const texts = query.getAll(name).filter((text) => text !== '')
    if (texts.length === 0) continue
    // A repeated name that should be single stays an array, which validation refuses.
    const converted = texts.map((text) => fromText(items?.type ?? type, text))
    values[name] = type === 'array' || texts.length > 1 ? converted : converted[0]
  }
  validate(schema, values, 'query', DMS_ERROR.invalidUrlParameter)
  return values
}

/** Throws ApiFailure. */
export function checkParams(schema: TObject, params: unknown): void {
  validate(schema, params, 'path', DMS_ERROR.invalidUrlParameter)
}

function fromText(type: string | undefined, text: string): unknown {
  if ((type === 'integer' || type === 'number') && /^-?\d+(\.\d+)?$/.test(text)) return Number(text)
  if (type === 'boolean' && /^(true|false)$/i.test(text)) return text.toLowerCase() === 'true'
  return text
}

/** Many clients write null for a member that is not set. */
function removeOptionalNulls({ properties = {}, required = [], items }: SchemaNode, value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  if (Array.isArray(value)) {
    if (items !== undefined) for (const item of value) removeOptionalNulls(items, item)
    return
  }
  for (const [name, schema] of Object.entries(properties)) {
    const member: unknown = Reflect.get(value, name)
    if (member === null && !required.includes(name)) Reflect.deleteProperty(value, name)
    else removeOptionalNulls(schema, member)
  }
}

function validatorOf(schema: TSchema): Validator {
  const validator = validators.get(schema) ?? Compile(schema)
  validators.set(schema, validator)
  return validator
}

function validate(schema: TSchema, value: unknown, place: string, defaultCode: number): void {
  const validator = validatorOf(schema)
  if (validator.Check(value)) return
  const error = validator.Errors(value)[1][0]!
  const path = error.instancePath.split('/').slice(1)
  const missing = error.keyword === 'required' ? error.params.requiredProperties.slice(0, 1) : []
  const name = [...path, ...missing].join('.').slice(0, MAX_QUOTED_LENGTH)
  const choices = error.keyword === 'enum' ? `: ${error.params.allowedValues.join(', ')}` : ''
  const schemas = schemasAlong(schema, [...path, ...missing])
  const rule = error.keyword === 'pattern' ? schemas.at(-1)?.[PATTERN_RULE] : undefined
  const problem = missing.length > 0 ? 'is required' : (rule ?? error.message + choices)
  const code = errorCode(schemas, error.keyword) ?? defaultCode
  throw new ApiFailure(400, code, `Invalid request ${place}: ${name === '' ? 'it' : name} ${problem}.`)
}

/** From the outermost schema to that of the value. An entry is undefined where the schema does not name the step. */
function schemasAlong(schema: SchemaNode | undefined, [step, ...rest]: readonly string[]): (SchemaNode | undefined)[] {
  return step === undefined ? [schema] : [schema, ...schemasAlong(schema?.items ?? schema?.properties?.[step], rest)]
}

/** The code of the innermost schema that has one. */
function errorCode(schemas: readonly (SchemaNode | undefined)[], keyword: string): number | undefined {
  const codes = schemas.map((schema) => schema?.[ERROR_CODES])
  return codes.at(-1)?.[keyword] ?? codes.findLast((one) => one !== undefined)?.['default']
}
