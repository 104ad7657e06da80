// Accepts only records that Protobuf's libraries for Java and Python can read. They parse every occurrence of a field
// by itself, also one that a later one replaces, and the extensions that they know. The decoder is more lenient, to
// show what it can.

import { WireType } from '@bufbuild/protobuf/wire'
import type { Place } from '../place.ts'
import { textToJson } from '../scalars.ts'
import { recordTypeOf } from './decoder.ts'
import { allMessages, enumOf, type Field, type Message, messageOf, optionOf, type ProtoFile } from './model.ts'
import { isPackable, scalarOf, traitsOf, wireTypeOf } from './wire.ts'

/** Of messages and groups below the record's own, by the default of both libraries. */
const MAX_NESTING = 100
/** Tags and lengths have 32 bits, and values 64. */
const MAX_SIZE_32 = 5
const MAX_SIZE_64 = 10
const NO_GROUP = 0
/** A MessageSet has a group with the number 1 for each extension. It holds the extension's number, then its message. */
const SET_ITEM = { start: 0x0b, number: 0x10, message: 0x1a, end: 0x0c }

interface FieldRule {
  readonly field: Field
  /** Of a value that is not packed. */
  readonly wireType: WireType
  readonly isRequired: boolean
}

interface MessageRule {
  /** By number, with the extensions. */
  readonly fields: ReadonlyMap<number, FieldRule>
  readonly required: readonly FieldRule[]
  readonly isSet: boolean
}

const UNKNOWN_GROUP: MessageRule = { fields: new Map(), required: [], isSet: false }

export class ProtobufValidator {
  readonly #file: ProtoFile
  readonly #extensions = new Map<Message | undefined, { field: Field; file: ProtoFile }[]>()
  readonly #rules = new Map<Message, MessageRule>()

  constructor(file: ProtoFile, imported: Iterable<ProtoFile>) {
    this.#file = file
    for (const one of [file, ...imported]) {
      for (const { type, fields } of [one, ...allMessages(one)].flatMap((container) => container.extends)) {
        const known = this.#extensions.get(type) ?? []
        for (const field of fields) known.push({ field, file: one })
        this.#extensions.set(type, known)
      }
    }
  }

  check(body: Uint8Array, root: Place): void {
    const { type, end } = recordTypeOf(this.#file, body, root)
    this.#message(new Input(body, end), this.#ruleOf(type, root), NO_GROUP, 0, root)
  }

  #ruleOf(type: Message, place: Place): MessageRule {
    const known = this.#rules.get(type)
    if (known !== undefined) return known
    const fields = new Map<number, FieldRule>()
    const add = (field: Field, { isGroup, isRequired }: { isGroup: boolean; isRequired: boolean }) =>
      fields.set(field.number, {
        field,
        isRequired,
        wireType: isGroup ? WireType.StartGroup : wireTypeOf(scalarOf(field)),
      })
    for (const one of this.#extensions.get(type) ?? []) add(one.field, traitsOf(one.field, one, place))
    for (const field of type.fields) {
      const traits = traitsOf(field, type, place)
      // A map entry without its value has an empty message, which lacks any required field.
      const value = type.isMapEntry ? messageOf(field) : undefined
      const needsValue = value?.fields.some((inner) => traitsOf(inner, value, place).isRequired) === true
      add(field, { isGroup: traits.isGroup, isRequired: type.isMapEntry ? needsValue : traits.isRequired })
    }
    const required = [...fields.values()].filter(({ isRequired }) => isRequired)
    const rule = { fields, required, isSet: optionOf(type, 'message_set_wire_format') === 'true' }
    this.#rules.set(type, rule)
    return rule
  }

  /** Reads to the input's limit, or to the end of the group with that number. */
  #message(input: Input, rule: MessageRule, group: number, nesting: number, place: Place): void {
    if (nesting > MAX_NESTING) throw place.error(`messages are nested deeper than ${MAX_NESTING} levels`)
    const present = rule.required.length > 0 ? new Set<FieldRule>() : null
    while (group !== NO_GROUP || input.position < input.limit) {
      const tag = input.uint32(place)
      const number = tag >>> 3
      const wireType: WireType = tag & 7
      if (number === 0) throw place.error('a field has the number 0')
      if (wireType === WireType.EndGroup && number === group) break
      const known = rule.fields.get(number)
      if (rule.isSet) this.#setItem(input, rule, tag, nesting, place)
      else if (known === undefined) this.#unknown(input, number, wireType, nesting, place)
      else if (this.#field(input, known, wireType, nesting, place.at(known.field.name))) present?.add(known)
    }
    const missing = present && rule.required.find((one) => !present.has(one))
    if (missing) throw place.at(missing.field.name).error('the required field is missing')
  }

  /** False if a reader takes the value for an unknown field, as it does with a number that a proto2 enum lacks. */
  #field(input: Input, rule: FieldRule, wireType: WireType, nesting: number, place: Place): boolean {
    const { field } = rule
    const message = messageOf(field)
    if (wireType !== rule.wireType) {
      if (wireType !== WireType.LengthDelimited || !isPackable(field)) {
        throw place.error(`the wire type ${wireType} does not fit the type of the field`)
      }
      const outerLimit = input.enter(place)
      while (input.position < input.limit) input.skipValue(rule.wireType, place)
      input.limit = outerLimit
    } else if (message !== undefined) {
      const isGroup = wireType === WireType.StartGroup
      const outerLimit = isGroup ? input.limit : input.enter(place)
      this.#message(input, this.#ruleOf(message, place), isGroup ? field.number : NO_GROUP, nesting + 1, place)
      input.limit = outerLimit
    } else if (field.type === 'string') {
      textToJson(input.bytes.subarray(input.skip(input.uint32(place), place), input.position), place)
    } else if (rule.isRequired && enumOf(field) !== undefined) {
      return enumOf(field)!.names.has(input.varint(MAX_SIZE_64, place))
    } else input.skipValue(wireType, place)
    return true
  }

  #unknown(input: Input, number: number, wireType: WireType, nesting: number, place: Place): void {
    if (wireType === WireType.StartGroup) this.#message(input, UNKNOWN_GROUP, number, nesting + 1, place)
    else input.skipValue(wireType, place)
  }

  /** Accepts an item only in the form that the libraries write. The item counts as a level. */
  #setItem(input: Input, { fields }: MessageRule, tag: number, nesting: number, place: Place): void {
    const expect = (isMet: boolean): void => {
      if (!isMet) throw place.error('an item of the MessageSet is malformed')
    }
    expect(tag === SET_ITEM.start && nesting < MAX_NESTING && input.uint32(place) === SET_ITEM.number)
    const number = input.uint32(place)
    expect(number > 0 && number < 2 ** 31 && input.uint32(place) === SET_ITEM.message)
    const known = fields.get(number)
    if (known === undefined) input.skipValue(WireType.LengthDelimited, place)
    else this.#field(input, known, WireType.LengthDelimited, nesting + 1, place.at(known.field.name))
    expect(input.uint32(place) === SET_ITEM.end)
  }
}

/** The reader of @bufbuild/protobuf takes varints of any length, and has no limit for a nested message. */
class Input {
  readonly bytes: Uint8Array
  position: number
  /** The end of the innermost value that has a length. */
  limit: number

  constructor(bytes: Uint8Array, position: number) {
    this.bytes = bytes
    this.position = position
    this.limit = bytes.length
  }

  uint32(place: Place): number {
    return this.varint(MAX_SIZE_32, place) >>> 0
  }

  /** Returns the lowest 32 bits. */
  varint(maxSize: typeof MAX_SIZE_32 | typeof MAX_SIZE_64, place: Place): number {
    const maxLastByte = maxSize === MAX_SIZE_32 ? 0x0f : 0x01
    for (let value = 0, size = 1; ; size++) {
      const byte = this.bytes[this.skip(1, place)]!
      if (size === maxSize && byte > maxLastByte) throw place.error('a number has too many bits')
      if (size <= MAX_SIZE_32) value |= (byte & 127) << (7 * (size - 1))
      if (byte < 128) return value
    }
  }

  /** Reads a length and makes it the limit. Returns the previous limit, which the caller restores. */
  enter(place: Place): number {
    const { limit } = this
    const start = this.skip(this.uint32(place), place)
    this.limit = this.position
    this.position = start
    return limit
  }

  skipValue(wireType: WireType, place: Place): void {
    if (wireType === WireType.Varint) this.varint(MAX_SIZE_64, place)
    else if (wireType === WireType.LengthDelimited) this.skip(this.uint32(place), place)
    else if (wireType === WireType.Bit32) this.skip(4, place)
    else if (wireType === WireType.Bit64) this.skip(8, place)
    else throw place.error(`the wire type ${wireType} is not valid here`)
  }

  /** Returns the position of the skipped bytes. */
  skip(size: number, place: Place): number {
    if (size > this.limit - this.position) throw place.error('the record ends too early')
    this.position += size
    return this.position - size
  }
}
