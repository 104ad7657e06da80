// From Avro's binary encoding to JSON. A count in the data allocates nothing: every item that is read costs a step.

import { type Json, newObject } from '../json.ts'
import type { Place } from '../place.ts'
import { bufferOf, bytesToJson, floatToJson, integerToJson, textToJson } from '../scalars.ts'
import { bytesFormOf, timeFormOf } from './logical-types.ts'
import { type AvroType, follow, nameOf, type TypeOrLink, type UnionType } from './types.ts'
import { namedBranch, possibleBranches } from './unions.ts'

export function decodeAvro(type: AvroType, body: Uint8Array, root: Place): Json {
  const bytes = bufferOf(body)
  // Confluent's serializers write a record that is nothing but bytes without its length.
  if (type.kind === 'bytes' && bytesFormOf(type) === undefined) return bytesToJson(bytes)
  const decoder = new Decoder(bytes)
  const json = decoder.value(type, root)
  if (decoder.sizeLeft > 0) throw root.error(`${decoder.sizeLeft} bytes are left after the value`)
  return json
}

class Decoder {
  readonly #bytes: Buffer
  #position = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get sizeLeft(): number {
    return this.#bytes.length - this.#position
  }

  value(declared: TypeOrLink, place: Place): Json {
    const type = follow(declared)
    if (type.kind !== 'union') place.retain(1)
    switch (type.kind) {
      case 'null':
        return null
      case 'boolean': {
        const byte = this.#bytes[this.#skip(1, place)]!
        if (byte > 1) throw place.error(`the byte ${byte} is not a boolean`)
        return byte === 1
      }
      case 'int':
      case 'long': {
        const value = this.#long(place)
        if (type.kind === 'int' && value !== (Number(value) | 0)) throw place.error(`${value} is too large for an int`)
        return timeFormOf(type)?.print(BigInt(value), place) ?? integerToJson(value)
      }
      case 'float':
        return floatToJson(this.#bytes.readFloatLE(this.#skip(4, place)), 32, place)
      case 'double':
        return floatToJson(this.#bytes.readDoubleLE(this.#skip(8, place)), 64, place)
      case 'string':
        return this.#string(place)
      case 'bytes':
      case 'fixed': {
        const bytes = this.#take(type.kind === 'fixed' ? type.size : Number(this.#long(place)), place)
        return bytesFormOf(type)?.print(bytes, place) ?? bytesToJson(bytes)
      }
      case 'enum':
        return type.symbols[this.#index(type.symbols.length, 'symbol', place)]!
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
          const key = this.#string(place)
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
    const index = this.#index(union.branches.length, 'branch', place)
    const branch = follow(union.branches[index]!)
    const json = this.value(branch, place)
    const possible = possibleBranches(union, json, place)
    const isClear = possible.length === 1 && possible[0] === index && namedBranch(union, json, place) === undefined
    return isClear ? json : newObject(place.at()).set(nameOf(branch), json)
  }

  /** A negative count is followed by the block's size in bytes, and a count of 0 ends the list. */
  #blocks(place: Place, readItem: () => void): void {
    for (let count = Number(this.#long(place)); count !== 0; count = Number(this.#long(place))) {
      if (count < 0) this.#long(place)
      for (let left = Math.abs(count); left > 0; left--) readItem()
    }
  }

  #index(count: number, what: string, place: Place): number {
    const index = Number(this.#long(place))
    if (index < 0 || index >= count) throw place.error(`there is no ${what} with the index ${index}`)
    return index
  }

  #string(place: Place): string {
    return textToJson(this.#take(Number(this.#long(place)), place), place)
  }

  /** A zigzag varint. Up to seven bytes fit a number exactly. */
  #long(place: Place): number | bigint {
    let low = 0
    for (let scale = 1; scale < 2 ** 49; scale *= 128) {
      const byte = this.#bytes[this.#skip(1, place)]!
      low += (byte & 127) * scale
      if (byte < 128) return low % 2 === 0 ? low / 2 : -(low + 1) / 2
    }
    let value = BigInt(low)
    for (let shift = 49n; shift < 64n; shift += 7n) {
      const byte = this.#bytes[this.#skip(1, place)]!
      value |= BigInt(byte & 127) << shift
      if (byte < 128 && value >> 64n === 0n) return (value >> 1n) ^ -(value & 1n)
    }
    throw place.error('a number has more than 64 bits')
  }

  #take(size: number, place: Place): Buffer {
    if (size < 0) throw place.error(`the length ${size} is negative`)
    place.spend(2)
    return this.#bytes.subarray(this.#skip(size, place), this.#position)
  }

  /** Returns the position of the skipped bytes. */
  #skip(size: number, place: Place): number {
    if (size > this.sizeLeft) throw place.error('the record ends too early')
    this.#position += size
    return this.#position - size
  }
}
