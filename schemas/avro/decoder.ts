// From Avro's binary encoding to JSON. A count in the data allocates nothing: every item that is read costs a step.

import { type Json, newObject } from '../json.ts'
import type { Place } from '../place.ts'
import { bufferOf, bytesToJson, floatToJson, integerToJson } from '../scalars.ts'
import { bytesFormOf, timeFormOf } from './logical-types.ts'
import { Reader } from './reader.ts'
import { type AvroType, follow, nameOf, type TypeOrLink, type UnionType } from './types.ts'
import { namedBranch, possibleBranches } from './unions.ts'

export function decodeAvro(type: AvroType, body: Uint8Array, root: Place): Json {
  const bytes = bufferOf(body)
  // Confluent's serializers write a record that is nothing but bytes without its length.
  if (type.kind === 'bytes' && bytesFormOf(type) === undefined) return bytesToJson(bytes)
  const decoder = new Decoder(bytes)
  const json = decoder.value(type, root)
  decoder.end(root)
  return json
}

class Decoder extends Reader {
  value(declared: TypeOrLink, place: Place): Json {
    const type = follow(declared)
    if (type.kind !== 'union') place.retain(1)
    switch (type.kind) {
      case 'null':
        return null
      case 'boolean':
        return this.boolean(place)
      case 'int':
      case 'long': {
        const value = type.kind === 'int' ? this.int(place) : this.long(place)
        return timeFormOf(type)?.print(BigInt(value), place) ?? integerToJson(value)
      }
      case 'float':
        return floatToJson(this.bytes.readFloatLE(this.skip(4, place)), 32, place)
      case 'double':
        return floatToJson(this.bytes.readDoubleLE(this.skip(8, place)), 64, place)
      case 'string':
        return this.string(place)
      case 'bytes':
      case 'fixed': {
        const bytes = this.take(type.kind === 'fixed' ? type.size : this.int(place), place)
        return bytesFormOf(type)?.print(bytes, place) ?? bytesToJson(bytes)
      }
      case 'enum':
        return type.symbols[this.index(type.symbols.length, 'symbol', place)]!
      case 'union':
        return this.#union(type, place)
      case 'array': {
        const items: Json[] = []
        this.#blocks(place, () => items.push(this.value(type.element, place.at(items.length))))
        return items
      }
      case 'map': {
        const entries = newObject(place)
        this.#blocks(place, () => {
          const key = this.string(place)
          entries.set(key, this.value(type.element, place.at(key)))
        })
        return entries
      }
      case 'record': {
        const members = newObject(place)
        for (const [name, field] of type.fields) members.set(name, this.value(field.type, place.at(name)))
        return members
      }
    }
  }

  #union(union: UnionType, place: Place): Json {
    const index = this.index(union.branches.length, 'branch', place)
    const branch = follow(union.branches[index]!)
    const json = this.value(branch, place)
    const possible = possibleBranches(union, json, place)
    const isClear = possible.length === 1 && possible[0] === index && namedBranch(union, json, place) === undefined
    return isClear ? json : newObject(place.at()).set(nameOf(branch), json)
  }

  /** A negative count is followed by the block's size in bytes, and a count of 0 ends the list. */
  #blocks(place: Place, readItem: () => void): void {
    for (let count = Number(this.long(place)); count !== 0; count = Number(this.long(place))) {
      if (count < 0) this.long(place)
      for (let left = Math.abs(count); left > 0; left--) readItem()
    }
  }
}
