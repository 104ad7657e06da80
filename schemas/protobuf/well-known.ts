// The short JSON forms of Google's well-known types, as in https://protobuf.dev/programming-guides/json/. Each form
// translates from and to the object that the message would otherwise be.

import { type Json, JsonNumber, type JsonObject, kindOf } from '../json.ts'
import type { Place } from '../place.ts'
import { mismatch, timeOf, timeToText } from '../scalars.ts'
import { builtInFile } from './built-in.ts'
import { camelCase, type Message, type ProtoFile } from './model.ts'

export interface ShortForm {
  /** Undefined if the value has no short form. */
  shorten(members: JsonObject, place: Place): Json | undefined
  expand(json: Json, place: Place): Json
}

const NANOS_PER_SECOND = 1_000_000_000n

function secondsAndNanos(members: JsonObject): [bigint, bigint] | undefined {
  const [seconds, nanos] = [members.get('seconds'), members.get('nanos')]
  if (members.size !== 2 || !(seconds instanceof JsonNumber && nanos instanceof JsonNumber)) return undefined
  if (!Number.isInteger(seconds.value) || !Number.isInteger(nanos.value) || Math.abs(nanos.value) >= 1e9)
    return undefined
  return [BigInt(seconds.value), BigInt(nanos.value)]
}

const timeObject = (seconds: bigint, nanos: bigint): Json =>
  new Map().set('seconds', String(seconds)).set('nanos', String(nanos))

/** Nine digits after the point become 0, 3, 6 or 9. */
const trimmed = (text: string) => text.replace(/\.0{9}$|(?<=\.\d{3})0{6}$|(?<=\.\d{6})000$/, '')

const timestamp: ShortForm = {
  shorten(members, place) {
    const [seconds, nanos] = secondsAndNanos(members) ?? [0n, -1n]
    const text = nanos < 0n ? undefined : timeToText(seconds * NANOS_PER_SECOND + nanos, 9, place)
    return text === undefined ? undefined : `${trimmed(text)}Z`
  },
  expand(json, place) {
    if (json instanceof Map) return json
    const count = typeof json === 'string' ? timeOf(json, 9, place) : undefined
    if (count === undefined) throw mismatch('a time like "2024-05-17T09:30:00Z"', json, place)
    const nanos = ((count % NANOS_PER_SECOND) + NANOS_PER_SECOND) % NANOS_PER_SECOND
    return timeObject((count - nanos) / NANOS_PER_SECOND, nanos)
  },
}

const duration: ShortForm = {
  shorten(members) {
    const parts = secondsAndNanos(members)
    if (parts === undefined || parts[0] * parts[1] < 0n) return undefined
    const [seconds, nanos] = parts.map((part) => String(part).replace('-', ''))
    return `${parts[0] + parts[1] < 0n ? '-' : ''}${trimmed(`${seconds}.${nanos!.padStart(9, '0')}`)}s`
  },
  expand(json, place) {
    if (json instanceof Map) return json
    const parts = typeof json === 'string' ? /^(-?)(\d{1,18})(?:\.(\d{1,9}))?s$/.exec(json) : null
    if (parts === null) throw mismatch('a duration like "1.5s"', json, place)
    const [, sign, seconds, fraction = ''] = parts
    return timeObject(BigInt(`${sign}${seconds}`), BigInt(`${sign}${fraction.padEnd(9, '0')}`))
  },
}

const wrapperOf = (name: string): ShortForm => ({
  shorten: (members) => members.get(name),
  expand: (json) => new Map([[name, json]]),
})

const VALUE_FIELDS = {
  null: 'null_value',
  number: 'number_value',
  string: 'string_value',
  boolean: 'bool_value',
  object: 'struct_value',
  array: 'list_value',
}

const value: ShortForm = {
  shorten: (members) => (members.has('null_value') ? null : (members.values().next().value ?? null)),
  expand: (json) => new Map([[VALUE_FIELDS[kindOf(json)], json ?? 'NULL_VALUE']]),
}

const snakeCase = (path: string) => path.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)

const fieldMask: ShortForm = {
  shorten(members) {
    const paths = members.get('paths')
    const survives = (path: Json): path is string =>
      typeof path === 'string' && /^[^,]+$/.test(path) && snakeCase(camelCase(path)) === path
    return members.size === 1 && Array.isArray(paths) && paths.every(survives) ? paths.map(camelCase).join() : undefined
  },
  expand(json, place) {
    if (json instanceof Map) return json
    if (typeof json !== 'string') throw mismatch('paths like "user.displayName,photo"', json, place)
    const paths = json === '' ? [] : json.split(',')
    place.retain(paths.length)
    return new Map([['paths', paths.map(snakeCase)]])
  },
}

const WRAPPED = ['Double', 'Float', 'Int64', 'UInt64', 'Int32', 'UInt32', 'Bool', 'String', 'Bytes']

export const SHORT_FORMS: ReadonlyMap<string, ShortForm> = new Map([
  ['google.protobuf.Timestamp', timestamp],
  ['google.protobuf.Duration', duration],
  ['google.protobuf.FieldMask', fieldMask],
  ['google.protobuf.Struct', wrapperOf('fields')],
  ['google.protobuf.ListValue', wrapperOf('values')],
  ['google.protobuf.Value', value],
  ...WRAPPED.map((name) => [`google.protobuf.${name}Value`, wrapperOf('value')] as const),
])

export const ANY = 'google.protobuf.Any'
export const NULL_VALUE = 'google.protobuf.NullValue'

const WELL_KNOWN_FILES = ['any', 'duration', 'empty', 'field_mask', 'struct', 'timestamp', 'wrappers']

/** The message that the URL of an Any names, if the file can use it or it is well known. */
export function packedType(url: Json | undefined, file: ProtoFile): Message | undefined {
  if (typeof url !== 'string') return undefined
  const fullName = url.slice(url.lastIndexOf('/') + 1)
  let found = file.visible.get(fullName)
  for (const name of WELL_KNOWN_FILES) found ??= builtInFile(`google/protobuf/${name}.proto`)?.exported.get(fullName)
  return found?.kind === 'message' ? found : undefined
}

/** An Any has such a message in its member `value`, and the fields of any other as its own members. */
export const hasSpecialForm = ({ fullName }: Message): boolean => fullName === ANY || SHORT_FORMS.has(fullName)

/** The member that names the message of an Any, or of a record unless that is the first of its file. */
export const TYPE_MEMBER = '@type'
/** The member that holds the fields that the schema lacks, in base64. */
export const UNKNOWN_MEMBER = '@unknown'
