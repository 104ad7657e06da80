// From a Protobuf record to JSON.

import { BinaryReader } from '@bufbuild/protobuf/wire'
import { type Json, JsonNumber, type JsonObject, STEPS_PER_OBJECT } from '../json.ts'
import { MAX_DEPTH } from '../limits.ts'
import { Place } from '../place.ts'
import { bytesToJson, floatToJson, integerToJson, textToJson } from '../scalars.ts'
import { enumOf, type Field, type Message, mapEntryOf, messageOf, type ProtoFile } from './model.ts'
import { SHORT_FORMS, TYPE_MEMBER, UNKNOWN_MEMBER } from './well-known.ts'
import { effectiveValues, readMessage, scalarOf, traitsOf, type WireValue } from './wire.ts'

export function decodeProtobuf(file: ProtoFile, body: Uint8Array): Json {
  const root = Place.start('invalid-data')
  const reader = new BinaryReader(body)
  const type = readIndexes(file, reader, root)
  const members = decodeMessage(type, body.subarray(reader.pos), root)
  return type === file.messages[0] ? members : new Map([[TYPE_MEMBER, type.fullName], ...members])
}

/** The path to the record's message: a count and as many indexes, all zigzag varints. A count of 0 stands for [0]. */
function readIndexes(file: ProtoFile, reader: BinaryReader, place: Place): Message {
  const next = () => {
    try {
      return reader.sint32()
    } catch {
      throw place.error('the message indexes are incomplete')
    }
  }
  const count = next()
  if (count < 0 || count > MAX_DEPTH) throw place.error(`${count} is not a valid number of message indexes`)
  const indexes = count === 0 ? [0] : Array.from({ length: count }, next)
  let type = file.messages[indexes[0]!]
  for (const index of indexes.slice(1)) type = type?.messages[index]
  if (type === undefined) throw place.error(`the schema has no message with the indexes [${indexes.join(', ')}]`)
  return type
}

function decodeMessage(type: Message, bytes: Uint8Array, place: Place): JsonObject {
  const { values, unknown } = readMessage(bytes, (number) => type.byNumber.get(number), place)
  place.spend(STEPS_PER_OBJECT + type.fields.length / 4)
  const members: JsonObject = new Map()
  for (const field of type.fields) {
    const found = values.get(field)
    if (found === undefined && !type.isMapEntry && traitsOf(field, type.file, place).hasPresence) continue
    const inner = place.at(type.isMapEntry ? undefined : field.name)
    members.set(field.name, decodeField(field, effectiveValues(field, found ?? [], inner), inner))
  }
  if (unknown.length > 0) members.set(UNKNOWN_MEMBER, bytesToJson(Buffer.concat(unknown)))
  return members
}

function decodeField(field: Field, values: readonly WireValue[], place: Place): Json {
  if (field.label !== 'repeated') return decodeValue(field, values[0] ?? zeroOf(field), place)
  const items = values.map((value, index) => decodeValue(field, value, place.at(index)))
  const entry = mapEntryOf(field)
  if (entry === undefined) return items
  place.spend(STEPS_PER_OBJECT)
  const map: JsonObject = new Map()
  for (const item of items.filter((one) => one instanceof Map)) {
    const key = item.get(entry[0].name)
    map.set(key instanceof JsonNumber ? key.text : String(key), item.get(entry[1].name)!)
  }
  return map
}

function decodeValue(field: Field, value: WireValue, place: Place): Json {
  if (typeof value === 'boolean') return value
  if (typeof value === 'number') return floatToJson(value, field.type === 'float' ? 32 : 64, place)
  if (typeof value === 'bigint') return enumOf(field)?.names.get(Number(value)) ?? integerToJson(value)
  const message = messageOf(field)
  if (message === undefined) return field.type === 'string' ? textToJson(value, place) : bytesToJson(value)
  const members = decodeMessage(message, value, place)
  const short = SHORT_FORMS.get(message.fullName)?.shorten(members, place)
  return short === undefined ? members : short
}

const NO_BYTES = new Uint8Array()

function zeroOf(field: Field): WireValue {
  const scalar = scalarOf(field)
  return scalar === 'bool' ? false : scalar === 'string' || scalar === 'bytes' ? NO_BYTES : 0n
}
