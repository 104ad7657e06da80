// From a Protobuf record to JSON.

import { messageIndexesAt } from '../framing.ts'
import { type Json, JsonNumber, type JsonObject, newObject } from '../json.ts'
import type { Place } from '../place.ts'
import { bytesToJson, floatToJson, integerToJson, textToJson } from '../scalars.ts'
import { SchemaError } from '../schema.ts'
import { enumOf, type Field, type Message, mapEntryOf, messageOf, type ProtoFile } from './model.ts'
import { ANY, hasSpecialForm, NULL_VALUE, packedType, SHORT_FORMS, TYPE_MEMBER, UNKNOWN_MEMBER } from './well-known.ts'
import { effectiveValues, readMessage, scalarOf, traitsOf, type WireValue } from './wire.ts'

/** The message that the indexes at the start of a record select, and the position behind them. */
export function recordTypeOf(file: ProtoFile, body: Uint8Array, root: Place): { type: Message; end: number } {
  const path = messageIndexesAt(body, 0, body.length)
  if (path === undefined) throw root.error('the message indexes are incomplete or invalid')
  const { indexes, end } = path
  let type = file.messages[indexes[0]!]
  for (const index of indexes.slice(1)) type = type?.messages[index]
  if (type === undefined) throw root.error(`the schema has no message with the indexes [${indexes.join(', ')}]`)
  return { type, end }
}

export function decodeProtobuf(file: ProtoFile, body: Uint8Array, root: Place): Json {
  const { type, end } = recordTypeOf(file, body, root)
  const members = decodeMessage(file, type, body.subarray(end), root)
  return type === file.messages[0] ? members : new Map([[TYPE_MEMBER, type.fullName], ...members])
}

function decodeMessage(file: ProtoFile, type: Message, bytes: Uint8Array, place: Place): JsonObject {
  const { values, unknown } = readMessage(bytes, (number) => type.byNumber.get(number), place)
  place.spend(type.fields.length / 4)
  const members = newObject(place)
  for (const field of type.fields) {
    const found = values.get(field)
    if (found === undefined && !type.isMapEntry && traitsOf(field, type, place).hasPresence) continue
    const inner = place.at(type.isMapEntry ? undefined : field.name)
    members.set(field.name, decodeField(file, field, effectiveValues(field, found ?? [], inner), inner))
  }
  if (unknown.length > 0) members.set(UNKNOWN_MEMBER, bytesToJson(Buffer.concat(unknown)))
  return members
}

function decodeField(file: ProtoFile, field: Field, values: readonly WireValue[], place: Place): Json {
  if (field.label !== 'repeated') return decodeValue(file, field, values[0] ?? zeroOf(field), place)
  place.retain(1)
  const items = values.map((value, index) => decodeValue(file, field, value, place.at(index)))
  const entry = mapEntryOf(field)
  if (entry === undefined) return items
  const map = newObject(place)
  for (const item of items.filter((one) => one instanceof Map)) {
    const key = item.get(entry[0].name)
    map.set(key instanceof JsonNumber ? key.text : String(key), item.get(entry[1].name)!)
  }
  return map
}

function decodeValue(file: ProtoFile, field: Field, value: WireValue, place: Place): Json {
  place.retain(1)
  if (value === 0n && enumOf(field)?.fullName === NULL_VALUE) return null
  if (typeof value === 'boolean') return value
  if (typeof value === 'number') return floatToJson(value, field.type === 'float' ? 32 : 64, place)
  if (typeof value === 'bigint') return enumOf(field)?.names.get(Number(value)) ?? integerToJson(value)
  const message = messageOf(field)
  if (message === undefined) return field.type === 'string' ? textToJson(value, place) : bytesToJson(value)
  return decodeNested(file, message, value, place)
}

function decodeNested(file: ProtoFile, type: Message, bytes: Uint8Array, place: Place): Json {
  const members = decodeMessage(file, type, bytes, place)
  const short =
    type.fullName === ANY ? unpack(file, members, place) : SHORT_FORMS.get(type.fullName)?.shorten(members, place)
  return short === undefined ? members : short
}

/** Undefined if the type is unknown or the bytes do not fit it. The Any is then shown with its URL and its bytes. */
function unpack(file: ProtoFile, any: JsonObject, place: Place): Json | undefined {
  const [url, value] = [any.get('type_url'), any.get('value')]
  if (any.size !== 2 || url === undefined || typeof value !== 'string') return undefined
  if (url === '' && value === '') return new Map()
  const type = packedType(url, file)
  if (type === undefined) return undefined
  place.retain(value.length / 32) // Every level of nesting copies the bytes.
  try {
    const json = decodeNested(file, type, Buffer.from(value, 'base64'), place.at())
    const members = json instanceof Map && !hasSpecialForm(type) ? json : new Map([['value', json]])
    return new Map([[TYPE_MEMBER, url], ...members])
  } catch (error) {
    if (error instanceof SchemaError && error.reason === 'invalid-data') return undefined
    throw error
  }
}

const NO_BYTES = new Uint8Array()

function zeroOf(field: Field): WireValue {
  const scalar = scalarOf(field)
  return scalar === 'bool' ? false : scalar === 'string' || scalar === 'bytes' ? NO_BYTES : 0n
}
