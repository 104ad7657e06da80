// One level of a message in Protobuf's binary encoding. Records and options both build on it. See
// https://protobuf.dev/programming-guides/encoding/.

import { BinaryReader, type BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import type { Place } from '../place.ts'
import { SchemaError } from '../schema.ts'
import {
  type Declaration,
  EDITIONS,
  type Field,
  messageOf,
  type OptionValue,
  optionOf,
  type ProtoFile,
  type Scalar,
} from './model.ts'

/** Bytes stand for a string or an encoded message too. Integers and the values of enums are bigints. */
export type WireValue = bigint | number | boolean | Uint8Array

/** The scalar type that a field's values are encoded as. */
export function scalarOf({ type }: Field): Scalar {
  return typeof type === 'string' ? type : type.kind === 'enum' ? 'int32' : 'bytes'
}

export function rangeOf(scalar: Scalar): [bits: 32 | 64, signed: boolean] {
  return [scalar.endsWith('32') ? 32 : 64, !scalar.startsWith('u') && !scalar.startsWith('fixed')]
}

export function wireTypeOf(scalar: Scalar): WireType {
  if (scalar === 'string' || scalar === 'bytes') return WireType.LengthDelimited
  if (scalar === 'float' || scalar === 'fixed32' || scalar === 'sfixed32') return WireType.Bit32
  return scalar === 'double' || scalar === 'fixed64' || scalar === 'sfixed64' ? WireType.Bit64 : WireType.Varint
}

export interface Traits {
  readonly isRequired: boolean
  /** Whether an absent value differs from the default value. */
  readonly hasPresence: boolean
  readonly isPacked: boolean
  readonly isGroup: boolean
}

const knownTraits = new WeakMap<Field, Traits>()

/** The message that declares a field. An extension has only a file. */
type Owner = { readonly file: ProtoFile; readonly isMapEntry?: boolean }

/** What the syntax, the label, the options and an edition's features say about a field. */
export function traitsOf(field: Field, { file, isMapEntry }: Owner, place: Place): Traits {
  const known = knownTraits.get(field)
  if (known !== undefined) return known
  const isEdition = EDITIONS.has(file.syntax)
  if (isEdition) place.spendOn(file.options)
  const feature = (name: string) => (isEdition ? (featureOf(field, name) ?? featureOf(file, name)) : undefined)
  const presence = feature('field_presence')
  const isMessage = messageOf(field) !== undefined
  const isImplicit = field.label === '' && (file.syntax === 'proto3' || presence === 'IMPLICIT')
  const packsByDefault = isEdition ? feature('repeated_field_encoding') !== 'EXPANDED' : file.syntax === 'proto3'
  // A map's entries, and the messages in them, have a length whatever the file's features say.
  const isDelimited =
    isMessage && !isMapEntry && !messageOf(field)!.isMapEntry && feature('message_encoding') === 'DELIMITED'
  const traits = {
    isRequired: field.label === 'required' || presence === 'LEGACY_REQUIRED',
    hasPresence: field.label !== 'repeated' && (!isImplicit || isMessage || field.oneof !== undefined),
    isPacked: isPackable(field) && String(optionOf(field, 'packed') ?? packsByDefault) === 'true',
    isGroup: field.shorthand === 'group' || isDelimited,
  }
  knownTraits.set(field, traits)
  return traits
}

/** A feature is set as `features.name = VALUE` or as `features = { name: VALUE }`. */
function featureOf(owner: Declaration, name: string): OptionValue | undefined {
  const all = optionOf(owner, 'features')
  const entries = typeof all === 'object' && Array.isArray(all.entries) ? all.entries : []
  return optionOf(owner, `features.${name}`) ?? optionOf({ name, options: entries }, name)
}

export function isPackable(field: Field): boolean {
  return field.label === 'repeated' && wireTypeOf(scalarOf(field)) !== WireType.LengthDelimited
}

export interface WireMessage {
  /** All occurrences of each field. Of a oneof, only the field that was set last is here. */
  readonly values: Map<Field, WireValue[]>
  /** The fields that the schema lacks, each with its tag. */
  readonly unknown: Uint8Array[]
}

const STEPS_PER_MESSAGE = 8
/** A wire value counts as half, because it is released once its message is decoded. */
const RETAINED_SHARE = 0.5

export function readMessage(bytes: Uint8Array, find: (number: number) => Field | undefined, place: Place): WireMessage {
  place.spend(STEPS_PER_MESSAGE)
  const { values, unknown }: WireMessage = { values: new Map(), unknown: [] }
  const chosen = new Map<Field['oneof'], Field>()
  const reader = new BinaryReader(bytes)
  let field: Field | undefined
  try {
    while (reader.pos < reader.len) {
      place.spend(2)
      place.retain(RETAINED_SHARE)
      const start = reader.pos
      field = undefined
      const [number, wireType] = reader.tag()
      field = find(number)
      if (field === undefined) {
        reader.skip(wireType, number)
        unknown.push(bytes.subarray(start, reader.pos))
        continue
      }
      if (field.oneof !== undefined) {
        const previous = chosen.get(field.oneof)
        if (previous !== undefined && previous !== field) values.delete(previous)
        chosen.set(field.oneof, field)
      }
      if (!values.has(field)) values.set(field, [])
      readValues(reader, field, wireType, values.get(field)!, place)
      if (reader.pos > reader.len) throw new RangeError('premature EOF')
    }
  } catch (error) {
    if (error instanceof SchemaError || !(error instanceof Error)) throw error
    const what = error instanceof RangeError ? 'the record ends too early' : `not Protobuf: ${error.message}`
    throw (field === undefined ? place : place.at(field.name)).error(what)
  }
  return { values, unknown }
}

function readValues(reader: BinaryReader, field: Field, wireType: WireType, values: WireValue[], place: Place): void {
  const scalar = scalarOf(field)
  if (wireType === wireTypeOf(scalar)) {
    values.push(readScalar(reader, scalar))
  } else if (wireType === WireType.LengthDelimited && isPackable(field)) {
    const end = reader.uint32() + reader.pos
    for (; reader.pos < end; place.spend(1)) {
      place.retain(RETAINED_SHARE)
      values.push(readScalar(reader, scalar))
    }
    if (reader.pos > end) throw new RangeError('premature EOF')
  } else if (wireType === WireType.StartGroup && messageOf(field) !== undefined) {
    const group = reader.skip(wireType, field.number)
    place.spend(group.length / 4) // Every level of nested groups is scanned again.
    const endTagSize = Math.ceil((field.number * 8).toString(2).length / 7)
    values.push(group.subarray(0, group.length - endTagSize))
  } else {
    throw place.at(field.name).error(`the wire type ${wireType} does not fit the type of the field`)
  }
}

function readScalar(reader: BinaryReader, scalar: Scalar): WireValue {
  if (scalar === 'string' || scalar === 'bytes') return reader.bytes()
  return scalar === 'float' || scalar === 'double' || scalar === 'bool' ? reader[scalar]() : BigInt(reader[scalar]())
}

/** Of a field that is not repeated the last occurrence counts, except that the occurrences of a message are merged. */
export function effectiveValues(field: Field, values: readonly WireValue[], place: Place): readonly WireValue[] {
  if (field.label === 'repeated' || values.length === 1) return values
  if (messageOf(field) === undefined) return values.slice(-1)
  const merged = Buffer.concat(values.filter((value) => value instanceof Uint8Array))
  place.spendOn(merged)
  return [merged]
}

export function writeField(
  writer: BinaryWriter,
  field: Field,
  values: readonly WireValue[],
  { isPacked, isGroup }: Pick<Traits, 'isPacked' | 'isGroup'>,
): void {
  const scalar = scalarOf(field)
  if (isPacked && values.length > 0) {
    writer.tag(field.number, WireType.LengthDelimited).fork()
    for (const value of values) writeScalar(writer, scalar, value)
    writer.join()
    return
  }
  for (const value of values) {
    if (isGroup && value instanceof Uint8Array) {
      writer.tag(field.number, WireType.StartGroup).raw(value).tag(field.number, WireType.EndGroup)
    } else {
      writeScalar(writer.tag(field.number, wireTypeOf(scalar)), scalar, value)
    }
  }
}

function writeScalar(writer: BinaryWriter, scalar: Scalar, value: WireValue): void {
  if (value instanceof Uint8Array) {
    writer.bytes(value)
    return
  }
  switch (scalar) {
    case 'bool':
      writer.bool(value === true)
      break
    case 'int64':
    case 'uint64':
    case 'sint64':
    case 'fixed64':
    case 'sfixed64':
      writer[scalar](BigInt(value))
      break
    case 'string':
    case 'bytes':
      throw new TypeError(`A ${typeof value} was given for a field of the type ${scalar}`)
    default:
      writer[scalar](Number(value))
  }
}
