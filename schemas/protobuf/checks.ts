// The rules of the Protobuf language that a new schema must follow, or clients would refuse its descriptor.

import { type Place, quote } from '../place.ts'
import {
  type Container,
  type Declaration,
  EDITIONS,
  type Enum,
  type Field,
  MAX_FIELD_NUMBER,
  type Message,
  optionOf,
  type ProtoFile,
  type Range,
} from './model.ts'

/** Protobuf keeps these field numbers for itself. */
const INTERNAL_NUMBERS: Range = { first: 19_000, last: 19_999 }

export function checkFile(file: ProtoFile, root: Place): void {
  const isProto3 = file.syntax === 'proto3'
  const isEdition = EDITIONS.has(file.syntax)

  /** The values of an enum are in the scope around the enum. */
  function checkContainer(container: Container, others: readonly Declaration[], place: Place): void {
    const extensions = container.extends.flatMap(({ fields }) => fields)
    const values = container.enums.flatMap((one) => one.values)
    checkNames([...container.messages, ...container.enums, ...values, ...extensions, ...others], place)
    for (const { type, fields } of container.extends) {
      for (const field of fields) {
        const inner = place.at(field.name)
        checkField(field, false, inner)
        if (field.shorthand === 'map') throw inner.error('an extension cannot be a map')
        if (!isIn(type!.extensionRanges, field.number, inner)) {
          throw inner.error(`${quote(type!.fullName)} does not allow an extension with the number ${field.number}`)
        }
      }
    }
    for (const message of container.messages) checkMessage(message, place.at(message.name))
    for (const one of container.enums) checkEnum(one, place.at(one.name))
  }

  function checkMessage(message: Message, place: Place): void {
    checkContainer(message, [...message.fields, ...message.oneofs], place)
    checkReserved(message, message.fields, place)
    if (isProto3 && message.extensionRanges.length > 0) throw place.error('proto3 has no extension ranges')
    for (const field of message.fields) {
      const inner = place.at(field.name)
      checkField(field, message.isMapEntry, inner)
      if (message.byNumber.get(field.number) !== field || isIn(message.extensionRanges, field.number, inner)) {
        throw inner.error(`the number ${field.number} is used twice`)
      }
    }
    const used = new Set(message.fields.map(({ oneof }) => oneof))
    const empty = message.oneofs.find((oneof) => !used.has(oneof))
    if (empty !== undefined) throw place.at(empty.name).error('a oneof needs a field')
  }

  function checkField(field: Field, isInMap: boolean, place: Place): void {
    const { number, label } = field
    if (number < 1 || number > MAX_FIELD_NUMBER || isIn([INTERNAL_NUMBERS], number, place)) {
      throw place.error(`${number} is not a valid field number`)
    }
    if (isProto3 && optionOf(field, 'default') !== undefined) throw place.error('proto3 has no defaults')
    if (isProto3 || isEdition) {
      if (field.shorthand === 'group') throw place.error('only proto2 has groups')
      if (label === 'required' || (isEdition && label === 'optional')) {
        throw place.error(`${isEdition ? 'an edition' : 'proto3'} has no label "${label}"`)
      }
    } else if (label === '' && field.oneof === undefined && !isInMap) {
      throw place.error('in proto2 a field must be optional, required or repeated')
    }
  }

  function checkEnum(one: Enum, place: Place): void {
    checkReserved(one, one.values, place)
    if (one.values.length === 0) throw place.error('an enum needs a value')
    if (isProto3 && one.values[0]!.number !== 0) throw place.error('in proto3 the first value of an enum must be 0')
    if (one.names.size < one.values.length && optionOf(one, 'allow_alias') !== 'true') {
      throw place.error('two values have the same number, which needs the option allow_alias')
    }
  }

  checkContainer(file, file.services, root)
  for (const service of file.services) checkNames(service.methods, root.at(service.name))
}

function checkNames(declarations: readonly Declaration[], place: Place): void {
  const seen = new Set<string>()
  for (const { name } of declarations) {
    if (seen.has(name)) throw place.error(`${quote(name)} is defined twice`)
    seen.add(name)
  }
}

function checkReserved(type: Message | Enum, members: readonly { name: string; number: number }[], place: Place): void {
  const names = new Set(type.reservedNames)
  for (const { name, number } of members) {
    if (names.has(name)) throw place.at(name).error('the name is reserved')
    if (isIn(type.reservedRanges, number, place)) throw place.at(name).error(`the number ${number} is reserved`)
  }
}

function isIn(ranges: readonly Range[], number: number, place: Place): boolean {
  place.spendOn(ranges)
  return ranges.some(({ first, last }) => first <= number && number <= last)
}
