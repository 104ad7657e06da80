// The rules of the Protobuf language without which a record has no clear meaning. Confluent's registry does not enforce
// protoc's other rules, and schemas that tools generate break them.

import { type Place, quote } from '../place.ts'
import {
  type Container,
  type Declaration,
  EDITIONS,
  type Field,
  MAX_FIELD_NUMBER,
  type Message,
  type ProtoFile,
  type Range,
} from './model.ts'

export function checkFile(file: ProtoFile, root: Place): void {
  const isProto3 = file.syntax === 'proto3'
  const isEdition = EDITIONS.has(file.syntax)

  function checkContainer(container: Container, others: readonly Declaration[], place: Place): void {
    const extensions = container.extends.flatMap(({ fields }) => fields)
    checkNames([...container.messages, ...container.enums, ...extensions, ...others], place)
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
    for (const one of container.enums) checkNames(one.values, place.at(one.name))
  }

  function checkMessage(message: Message, place: Place): void {
    checkContainer(message, [...message.fields, ...message.oneofs], place)
    for (const field of message.fields) {
      const inner = place.at(field.name)
      checkField(field, message.isMapEntry, inner)
      if (message.byNumber.get(field.number) !== field || isIn(message.extensionRanges, field.number, inner)) {
        throw inner.error(`the number ${field.number} is used twice`)
      }
    }
  }

  function checkField(field: Field, isInMap: boolean, place: Place): void {
    const { number, label } = field
    if (number < 1 || number > MAX_FIELD_NUMBER) {
      throw place.error(`${number} is not a valid field number`)
    }
    if (isProto3 || isEdition) {
      if (field.shorthand === 'group') throw place.error('only proto2 has groups')
      if (label === 'required' || (isEdition && label === 'optional')) {
        throw place.error(`${isEdition ? 'an edition' : 'proto3'} has no label "${label}"`)
      }
    } else if (label === '' && field.oneof === undefined && !isInMap) {
      throw place.error('in proto2 a field must be optional, required or repeated')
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

function isIn(ranges: readonly Range[], number: number, place: Place): boolean {
  place.spendOn(ranges)
  return ranges.some(({ first, last }) => first <= number && number <= last)
}
