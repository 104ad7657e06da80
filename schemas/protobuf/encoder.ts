// From JSON to a Protobuf record.

import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { type Json, JsonNumber, type JsonObject } from '../json.ts'
import { listOf, type Place, quote } from '../place.ts'
import { booleanOf, bytesOf, bytesToJson, floatOf, integerOf, mismatch, textOf, unquoted } from '../scalars.ts'
import {
  allMessages,
  type Container,
  enumOf,
  type Field,
  type Message,
  mapEntryOf,
  messageOf,
  type ProtoFile,
} from './model.ts'
import { ANY, hasSpecialForm, NULL_VALUE, packedType, SHORT_FORMS, TYPE_MEMBER, UNKNOWN_MEMBER } from './well-known.ts'
import { rangeOf, readMessage, scalarOf, traitsOf, type WireValue, writeField } from './wire.ts'

const STEPS_PER_MESSAGE = 15

export function recordTypes(file: ProtoFile): Message[] {
  return allMessages(file).filter(({ isMapEntry }) => !isMapEntry)
}

/** The message is the one that the value names, or else the given one, or else the first. */
export function encodeProtobuf(file: ProtoFile, json: Json, messageName: string | undefined, root: Place): Uint8Array {
  if (!(json instanceof Map)) throw mismatch('an object', json, root)
  const types = recordTypes(file)
  if (types.length === 0) throw root.error('the schema has no message')
  const name = json.get(TYPE_MEMBER) ?? messageName ?? types[0]!.fullName
  const type = types.find(({ fullName }) => fullName === name) ?? types.find((one) => one.name === name)
  if (type === undefined) throw mismatch(`one of the messages ${listOf(types.map((one) => one.fullName))}`, name, root)
  json.delete(TYPE_MEMBER)
  const writer = new BinaryWriter()
  const indexes = type === file.messages[0] ? [] : indexesOf(type, file)!
  for (const number of [indexes.length, ...indexes]) writer.sint32(number)
  return writer.raw(encodeMessage(file, type, json, root)).finish()
}

function indexesOf(type: Message, container: Container): number[] | undefined {
  for (const [index, message] of container.messages.entries()) {
    const rest = message === type ? [] : indexesOf(type, message)
    if (rest !== undefined) return [index, ...rest]
  }
  return undefined
}

function encodeMessage(file: ProtoFile, type: Message, json: Json, place: Place): Uint8Array {
  if (!(json instanceof Map)) throw mismatch('an object', json, place)
  place.spend(STEPS_PER_MESSAGE + type.fields.length / 4)
  const given = new Map<Field, Json>()
  const extensions: Field[] = []
  const chosen = new Map<object, string>()
  for (const [name, member] of json) {
    if (name === UNKNOWN_MEMBER) continue
    const field = type.byName.get(name) ?? extensionNamed(file, type, name)
    if (field === undefined) throw place.at(name).error(`${quote(type.name)} has no such field`)
    const typeName = (messageOf(field) ?? enumOf(field))?.fullName
    const takesNull = field.label !== 'repeated' && (typeName === 'google.protobuf.Value' || typeName === NULL_VALUE)
    if (member === null && !takesNull && !type.isMapEntry) continue
    const rival = chosen.get(field.oneof ?? field)
    if (rival !== undefined) throw place.at(name).error(`only one of this field and ${quote(rival)} can be set`)
    chosen.set(field.oneof ?? field, name)
    given.set(field, member)
    if (!type.byName.has(name)) extensions.push(field)
  }
  const writer = new BinaryWriter()
  for (const field of type.fields.concat(extensions)) {
    const member = given.get(field)
    const traits = traitsOf(field, type, place)
    if (member === undefined && traits.isRequired) throw place.at(field.name).error('the required field is missing')
    if (member === undefined) continue
    const values = valuesOf(file, field, member, place.at(type.isMapEntry ? undefined : field.name))
    const isImplied = field.label !== 'repeated' && !traits.hasPresence && !type.isMapEntry && isZero(values[0]!)
    if (!isImplied) writeField(writer, field, values, type.isMapEntry ? { isPacked: false, isGroup: false } : traits)
  }
  if (json.has(UNKNOWN_MEMBER)) writer.raw(unknownFields(type, json.get(UNKNOWN_MEMBER)!, place.at(UNKNOWN_MEMBER)))
  const bytes = writer.finish()
  place.spend(bytes.length / 256) // Every level of nesting copies the bytes.
  return bytes
}

/** ProtoJSON writes an extension's full name in brackets. */
function extensionNamed(file: ProtoFile, type: Message, name: string): Field | undefined {
  const found = name.startsWith('[') && name.endsWith(']') ? file.visible.get(name.slice(1, -1)) : undefined
  return found?.kind === 'extension' && found.extend.type === type ? found.field : undefined
}

function encodeNested(file: ProtoFile, type: Message, json: Json, place: Place): Uint8Array {
  const isPacked = type.fullName === ANY && json instanceof Map && json.has(TYPE_MEMBER)
  const members = isPacked ? pack(file, json, place) : SHORT_FORMS.get(type.fullName)?.expand(json, place)
  return encodeMessage(file, type, members ?? json, place)
}

function pack(file: ProtoFile, any: JsonObject, place: Place): JsonObject {
  const url = textOf(any.get(TYPE_MEMBER)!, place.at(TYPE_MEMBER))
  const type = packedType(url, file)
  if (type === undefined) {
    throw place.error(`the schema neither has nor imports ${quote(url)}; give "type_url", and "value" in base64`)
  }
  any.delete(TYPE_MEMBER)
  // Some libraries write an Empty as if it had a special form.
  const isWrapped = hasSpecialForm(type) || (type.fullName === 'google.protobuf.Empty' && any.size > 0)
  if (isWrapped && (any.size !== 1 || !any.has('value'))) throw place.error('expected only "@type" and "value"')
  const bytes = encodeNested(file, type, isWrapped ? any.get('value')! : any, place.at())
  return new Map().set('type_url', url).set('value', bytesToJson(bytes))
}

function unknownFields(type: Message, json: Json, place: Place): Uint8Array {
  const bytes = bytesOf(json, place)
  const { values } = readMessage(bytes, (number) => type.byNumber.get(number), place)
  if (values.size > 0) throw place.error('the bytes hold a field that the schema has')
  return bytes
}

function valuesOf(file: ProtoFile, field: Field, json: Json, place: Place): WireValue[] {
  if (field.label !== 'repeated') return [wireValueOf(file, field, json, place)]
  const entry = mapEntryOf(field)
  if (entry === undefined) {
    if (!Array.isArray(json)) throw mismatch('an array', json, place)
    return json.map((item, index) => wireValueOf(file, field, item, place.at(index)))
  }
  if (!(json instanceof Map)) throw mismatch('an object', json, place)
  const keys = new Set<string>()
  return [...json].map(([text, value], index) => {
    const key = entry[0].type === 'bool' && (text === 'true' || text === 'false') ? text === 'true' : text
    // Different texts, such as "1" and "01", can stand for one integer.
    keys.add(String(wireValueOf(file, entry[0], key, place.at(text))))
    if (keys.size <= index) throw place.at(text).error('the key appears twice')
    return wireValueOf(
      file,
      field,
      new Map<string, Json>().set(entry[0].name, key).set(entry[1].name, value),
      place.at(text),
    )
  })
}

function wireValueOf(file: ProtoFile, field: Field, json: Json, place: Place): WireValue {
  const message = messageOf(field)
  if (message !== undefined) return encodeNested(file, message, json, place)
  if (json === null && enumOf(field)?.fullName === NULL_VALUE) return 0n
  const numbers = enumOf(field)?.numbers
  if (numbers !== undefined && !(json instanceof JsonNumber)) {
    const number = typeof json === 'string' ? numbers.get(json) : undefined
    if (number === undefined) throw mismatch(`one of ${listOf(numbers.keys())}`, json, place)
    return BigInt(number)
  }
  const scalar = scalarOf(field)
  switch (scalar) {
    case 'bool':
      return booleanOf(json, place)
    case 'string':
      return Buffer.from(textOf(json, place))
    case 'bytes':
      return bytesOf(json, place)
    case 'float':
      return floatOf(unquoted(json), 32, place)
    case 'double':
      return floatOf(unquoted(json), 64, place)
    default:
      return integerOf(json, ...rangeOf(scalar), place)
  }
}

function isZero(value: WireValue): boolean {
  return value instanceof Uint8Array ? value.length === 0 : value === false || value === 0n || Object.is(value, 0)
}
