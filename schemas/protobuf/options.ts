// Options between their text and their encoding in a descriptor, where they are the fields and extensions of messages
// such as google.protobuf.FieldOptions.

import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { JsonNumber } from '../json.ts'
import { type Place, quote } from '../place.ts'
import { bufferOf, floatToJson, integerOf } from '../scalars.ts'
import { lookUp } from './linker.ts'
import { enumOf, type Field, type Message, messageOf, type Option, type OptionValue, type ProtoFile } from './model.ts'
import { integerLiteral } from './tokens.ts'
import { effectiveValues, rangeOf, readMessage, scalarOf, type WireValue, writeField } from './wire.ts'

export const NAME_PART = /\([^)]*\)|\[[^\]]*\]|[^.]+/g

/**
 * An option whose name the file cannot resolve is left out, and stays only in the text. Registries accept such
 * options, and schemas rely on that.
 */
export function encodeOptions(
  type: Message,
  options: readonly Option[],
  file: ProtoFile,
  scope: string,
  place: Place,
): Uint8Array {
  const writer = new BinaryWriter()
  for (const option of options) {
    const [name, ...rest] = option.name.match(NAME_PART)!
    const inner = place.at(name)
    inner.spend(10 + rest.length)
    const field = /^[([]/.test(name)
      ? lookUp(file, name.slice(1, -1), scope, inner, (found) => found.kind === 'extension')
      : type.byName.get(name)
    if (field === undefined) continue
    if (field.kind === 'extension' && field.extend.type?.fullName !== type.fullName) {
      throw inner.error(`the option does not extend ${type.name}`)
    }
    const declared = field.kind === 'extension' ? field.field : field
    // `a.b = 1` means `a = { b: 1 }`, and the occurrences of a message are merged.
    const value = rest.length === 0 ? option.value : { entries: [{ name: rest.join('.'), value: option.value }] }
    const message = messageOf(declared)
    const values = (Array.isArray(value) && declared.label === 'repeated' ? value : [value]).map((item) => {
      if (message === undefined) return constantOf(declared, item, inner)
      if (!isAggregate(item)) throw inner.error('expected a message in braces')
      const bytes = encodeOptions(message, item.entries, file, scope, inner)
      inner.spendOn(bytes)
      return bytes
    })
    writeField(writer, declared, values, { isPacked: false, isGroup: declared.shorthand === 'group' })
  }
  return writer.finish()
}

const NON_FINITE = new Map([
  ['inf', Number.POSITIVE_INFINITY],
  ['-inf', Number.NEGATIVE_INFINITY],
  ['nan', Number.NaN],
])

/** The value of an option or a default whose type is not a message. */
export function constantOf(field: Field, value: OptionValue, place: Place): WireValue {
  const scalar = scalarOf(field)
  const unfit = () => place.error(`the value is not of the type ${quote(field.typeName)}`)
  if (field.type === 'string' || field.type === 'bytes') {
    if (!Buffer.isBuffer(value) || (scalar === 'string' && !Buffer.from(value.toString()).equals(value))) throw unfit()
    return value
  }
  // Confluent's registry also takes these values in quotes.
  const word = Buffer.isBuffer(value) ? value.toString() : value
  if (typeof word !== 'string' || word === '' || messageOf(field) !== undefined) throw unfit()
  if (scalar === 'bool') {
    if (!/^([Tt]rue|[Ff]alse|[tf01])$/.test(word)) throw unfit()
    return /^[Tt1]/.test(word)
  }
  const integer = enumOf(field)?.numbers.get(word) ?? integerLiteral(word)
  if (scalar === 'float' || scalar === 'double') {
    const number = Number(word === '-0' ? word : (integer ?? word.replace(/(?<=[\d.])f$/i, '')))
    const nonFinite = NON_FINITE.get(word.toLowerCase().replace('infinity', 'inf').replace('-nan', 'nan'))
    if (Number.isNaN(number) && nonFinite === undefined) throw unfit()
    return nonFinite ?? (scalar === 'float' ? Math.fround(number) : number)
  }
  if (integer === undefined) throw unfit()
  return integerOf(String(integer), ...rangeOf(scalar), place)
}

/** The reverse of `constantOf`. */
export function constantText(field: Field, value: WireValue, place: Place): string | Buffer {
  if (value instanceof Uint8Array) return bufferOf(value)
  if (typeof value === 'number') {
    const json = floatToJson(value, field.type === 'float' ? 32 : 64, place)
    return json instanceof JsonNumber ? json.text : Number.isNaN(value) ? 'nan' : value > 0 ? 'inf' : '-inf'
  }
  return enumOf(field)?.names.get(Number(value)) ?? String(value)
}

/** Reads options with the extensions that a file can see. Text has no notation for the others, so they are left out. */
export class OptionDecoder {
  readonly #byNumber = new Map<string, Field>()
  readonly #fullNames = new Map<Field, string>()

  constructor(file: ProtoFile, place: Place) {
    for (const definition of file.visible.values()) {
      if (definition.kind !== 'extension') continue
      const key = `${definition.extend.type?.fullName} ${definition.field.number}`
      place.spendOn(key)
      this.#byNumber.set(key, definition.field)
      this.#fullNames.set(definition.field, definition.fullName)
    }
  }

  options(type: Message, bytes: Uint8Array, place: Place): Option[] {
    // The features of an edition are written one by one, as `features.field_presence = IMPLICIT`.
    return this.#entries(type, bytes, '()', place).flatMap(({ name, value }) =>
      name === 'features' && isAggregate(value)
        ? value.entries.map((entry) => ({ ...entry, name: `features.${entry.name.replace(/^\[(.*)\]$/, '($1)')}` }))
        : [{ name, value }],
    )
  }

  #entries(type: Message, bytes: Uint8Array, brackets: '()' | '[]', place: Place): Option[] {
    const find = (number: number) => type.byNumber.get(number) ?? this.#byNumber.get(`${type.fullName} ${number}`)
    return [...readMessage(bytes, find, place).values].flatMap(([field, values]) => {
      const fullName = this.#fullNames.get(field)
      const name = fullName === undefined ? field.name : `${brackets[0]}${fullName}${brackets[1]}`
      const message = messageOf(field)
      return effectiveValues(field, values, place).map((value) => {
        place.spendOn(name)
        if (message === undefined || !(value instanceof Uint8Array)) {
          return { name, value: constantText(field, value, place) }
        }
        return { name, value: { entries: this.#entries(message, value, '[]', place.at(name)) } }
      })
    })
  }
}

export function isAggregate(value: OptionValue): value is { readonly entries: readonly Option[] } {
  return typeof value !== 'string' && !Array.isArray(value) && !Buffer.isBuffer(value)
}
