// Reads a resource file: gives each value the type of its field, fills in the secrets, and finds every mistake that
// needs no cluster to be seen.

import { dirname, isAbsolute, join } from 'node:path'
import type { TSchema } from 'typebox'
import { Compile } from 'typebox/schema'
import { decodeBytes } from '../../../host/config-file.ts'
import { isObject } from '../../../protocol/json.ts'
import type { NumericSetting } from '../../../protocol/queue-settings.ts'
import { UNIT } from '../dms/queues/settings.ts'
import { Mistakes, type Path } from './mistakes.ts'
import { booleanOf, configText, numberOf, quantityOf } from './scalars.ts'
import { type DeclaredUser, FORMAT_VERSION, IS_CONFIG, IS_SECRET, Resources, RestUser } from './schema.ts'
import { parseYaml } from './yaml.ts'

export interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Limits the size. Throws an error whose message names the file. */
  readFile(path: string): Buffer
}

export interface ResourceFile {
  readonly name: string
  /** With the values of the secrets. */
  readonly resources: Resources
  lineOf(path: Path): number
}

/** The keywords of JSON Schema that decide how a value is read. */
interface Field {
  readonly type?: string
  readonly enum?: readonly string[]
  readonly properties?: Readonly<Record<string, Field>>
  readonly additionalProperties?: Field
  readonly items?: Field
  readonly minimum?: number
  readonly maximum?: number
  readonly [UNIT]?: NumericSetting['unit']
  readonly [IS_CONFIG]?: true
  readonly [IS_SECRET]?: true
}

interface Reading extends Surroundings {
  readonly directory: string
  readonly mistakes: Mistakes
}

export const isRestUser = ({ kafka_password, kafka_link, password, role, access_keys }: DeclaredUser): boolean =>
  (kafka_link ?? password ?? role ?? access_keys) !== undefined || kafka_password === undefined

/** Throws ResourceFileError, and what `readFile` throws for the file itself. */
export function readResourceFile(name: string, surroundings: Surroundings): ResourceFile {
  const { value, lineOf } = parseYaml(name, surroundings.readFile(name))
  const mistakes = new Mistakes(name, lineOf)
  // The fields of another version would only give misleading mistakes.
  if (!isObject(value) || Number(value['version']) !== FORMAT_VERSION) {
    mistakes.add(['version'], `the file needs "version: ${FORMAT_VERSION}", the only format that this release reads`)
  }
  mistakes.throwIfAny()
  const typed = read({ ...surroundings, directory: dirname(name), mistakes }, Resources as TSchema, value, [])
  validate(mistakes, Resources, typed, [])
  mistakes.throwIfAny()
  const resources = typed as Resources
  for (const [index, user] of (resources.users ?? []).entries()) {
    if (isRestUser(user)) validate(mistakes, RestUser, user, ['users', index])
  }
  findDuplicates(mistakes, resources, lineOf)
  mistakes.throwIfAny()
  return { name, resources, lineOf }
}

const fieldName = (path: Path): string =>
  typeof path.at(-1) === 'number' ? `an entry of ${path.at(-2)}` : String(path.at(-1))

/** A value that does not fit its field is returned as it is, for `validate` to report. */
function read(reading: Reading, field: Field, value: unknown, path: Path): unknown {
  const { items, properties = {}, additionalProperties } = field
  if (field[IS_SECRET]) return readSecret(reading, value, path)
  if (field[IS_CONFIG]) return readConfig(fieldName(path), value)
  if (field[UNIT] !== undefined) {
    const quantity = quantityOf(field[UNIT], field.minimum!, field.maximum!, typeof value === 'string' ? value : '')
    if (typeof quantity === 'string') reading.mistakes.add(path, `${fieldName(path)} must be ${quantity}`)
    return quantity
  }
  if (items !== undefined && Array.isArray(value)) {
    return value.map((item, index) => read(reading, items, item, [...path, index]))
  }
  if (field.type !== 'object' || !isObject(value)) return typeof value === 'string' ? fromText(field, value) : value
  const members = Object.entries(value).flatMap(([key, member]) => {
    const inner = Object.hasOwn(properties, key) ? properties[key] : additionalProperties
    if (inner === undefined) {
      // As in Compose files, such a key is a place for anchors and for the notes of other tools.
      if (key.startsWith('x-')) return []
      reading.mistakes.add([...path, key], `unknown field ${key}; there are ${Object.keys(properties).join(', ')}`)
      return []
    }
    // A list whose entries are all commented out is empty.
    if (member === null && (inner.items ?? inner.additionalProperties) !== undefined) return []
    return [[key, read(reading, inner, member, [...path, key])]]
  })
  return Object.fromEntries(members)
}

function fromText({ type, enum: choices }: Field, text: string): unknown {
  const plain = (word: string) => word.replace(/[-_ ]/g, '').toLowerCase()
  if (choices !== undefined) return choices.find((choice) => plain(choice) === plain(text)) ?? text
  if (type === 'integer' || type === 'number') return numberOf(text) ?? text
  return type === 'boolean' ? (booleanOf(text) ?? text) : text
}

function readConfig(name: string, value: unknown): unknown {
  if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value.join()
  return typeof value === 'string' ? configText(name, value) : value
}

function readSecret({ environment, readFile, directory, mistakes }: Reading, value: unknown, path: Path): string {
  const refuse = (text: string): string => {
    mistakes.add(path, `${fieldName(path)}: ${text}`)
    return ''
  }
  const [[source, name] = [], ...others] = isObject(value) ? Object.entries(value) : []
  if (others.length > 0 || typeof name !== 'string' || (source !== 'env' && source !== 'file')) {
    return refuse('give a secret as { env: VARIABLE } or { file: PATH }')
  }
  if (source === 'env') {
    return (Object.hasOwn(environment, name) && environment[name]) || refuse(`the variable ${name} is empty or not set`)
  }
  let bytes: Buffer
  try {
    bytes = readFile(isAbsolute(name) ? name : join(directory, name))
  } catch (error) {
    return refuse((error as Error).message)
  }
  const text = decodeBytes(bytes).replace(/[\r\n]+$/, '')
  return /^[^\p{Cc}\ufffd]+$/u.test(text) ? text : refuse(`${name} must have one line of text`)
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  object: 'a mapping of fields',
  array: 'a list',
  string: 'text',
  integer: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
}

/** No message quotes a value, which may be a secret. */
function validate(mistakes: Mistakes, schema: TSchema, value: unknown, base: Path): void {
  for (const error of Compile(schema).Errors(value)[1]) {
    const steps = error.instancePath.split('/').slice(1)
    const path = [...base, ...steps.map((step) => (/^\d+$/.test(step) ? Number(step) : step))]
    const name = fieldName(path)
    if (error.keyword === 'additionalProperties') continue
    if (error.keyword === 'required') mistakes.add(path, `${name} lacks ${error.params.requiredProperties.join(', ')}`)
    else if (error.keyword === 'type') mistakes.add(path, `${name} must be ${TYPE_NAMES[String(error.params.type)]}`)
    else if (error.keyword === 'enum') mistakes.add(path, `${name} must be ${error.params.allowedValues.join(' or ')}`)
    else mistakes.add(path, `${name} ${error.message}`)
  }
}

function findDuplicates(mistakes: Mistakes, resources: Resources, lineOf: (path: Path) => number): void {
  const { topics = [], queues = [], schedules = [], users = [] } = resources
  const firstPaths = new Map<string, Path>()
  const declare = (subject: string, path: Path) => {
    const first = firstPaths.get(subject)
    if (first === undefined) firstPaths.set(subject, path)
    else mistakes.add(path, `the ${subject} is already declared on line ${lineOf(first)}`)
  }
  for (const [index, { name }] of topics.entries()) declare(`topic ${name}`, ['topics', index])
  for (const [index, { name, groups = [] }] of queues.entries()) {
    declare(`queue ${name}`, ['queues', index])
    for (const [at, group] of groups.entries()) declare(`group ${name}/${group.name}`, ['queues', index, 'groups', at])
  }
  for (const [index, { queue, name }] of schedules.entries()) declare(`schedule ${queue}/${name}`, ['schedules', index])
  for (const [index, { name, access_keys: keys = [] }] of users.entries()) {
    declare(`user ${name}`, ['users', index])
    for (const [at, key] of keys.entries()) declare(`access key ${key.access}`, ['users', index, 'access_keys', at])
  }
}
