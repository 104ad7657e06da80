// Whether one Protobuf schema reads another's data. Messages are matched by name and fields by number. See "Updating A
// Message Type" in https://protobuf.dev/programming-guides/proto3/.

import { WireType } from '@bufbuild/protobuf/wire'
import { listOf, Place, Problems, quote, shorten } from '../place.ts'
import { allMessages, type Field, type Message, messageOf, type ProtoFile, type Scalar } from './model.ts'
import { isPlaceholder } from './numbering.ts'
import { scalarOf, traitsOf, wireTypeOf } from './wire.ts'

/** The types within a family read each other's values. An enum counts as int32. */
const FAMILIES: readonly (readonly Scalar[])[] = [
  ['int32', 'int64', 'uint32', 'uint64', 'bool'],
  ['sint32', 'sint64'],
  ['string', 'bytes'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
]

export function protobufProblems(readerFile: ProtoFile, writerFile: ProtoFile): string[] {
  const problems = new Problems()
  const root = Place.start('invalid-schema')
  if (readerFile.package !== writerFile.package) {
    const packages = `the reader's package is ${quote(readerFile.package)}, the writer's ${quote(writerFile.package)}`
    return [root.say(`${packages} (PACKAGE_CHANGED)`)]
  }
  /** By the writer's message, the reader's. Imported messages are added while the fields that use them are compared. */
  const pairs = new Map<Message, Message>()

  function compareMessages(reader: Message, writer: Message, place: Place): void {
    const isRequired = (field: Field | undefined, { file }: Message) => field && traitsOf(field, file, place).isRequired
    for (const field of reader.fields) {
      const written = writer.byNumber.get(field.number)
      const inner = place.at(field.name)
      if (written !== undefined) compareFields(field, written, inner)
      if (written !== undefined && messageOf(field) !== undefined && messageOf(written) !== undefined) {
        if (traitsOf(field, reader.file, place).isGroup !== traitsOf(written, writer.file, place).isGroup) {
          problems.add(inner, 'the message is encoded as a group in only one of the schemas (FIELD_KIND_CHANGED)')
        }
      }
      if (isRequired(field, reader) && !isRequired(written, writer)) {
        problems.add(inner, 'the reader requires the field, and the writer does not (REQUIRED_FIELD_ADDED)')
      }
    }
    const oneofs = new Set(reader.oneofs.map(({ name }) => name))
    for (const written of writer.fields) {
      const field = reader.byNumber.get(written.number)
      const inner = place.at(written.name)
      if (field === undefined && isRequired(written, writer)) {
        problems.add(inner, 'the reader lacks a field that the writer requires (REQUIRED_FIELD_REMOVED)')
      } else if (written.oneof !== undefined && oneofs.has(written.oneof.name) && field?.oneof === undefined) {
        problems.add(inner, `the reader's oneof ${quote(written.oneof.name)} lacks the field (ONEOF_FIELD_REMOVED)`)
      }
    }
    compareOneofs(reader, writer, place)
  }

  /** The reader keeps one field of a oneof, so the writer must not be able to set two of them. */
  function compareOneofs(reader: Message, writer: Message, place: Place): void {
    for (const [oneof, fields] of Map.groupBy(reader.fields, (field) => field.oneof)) {
      const written = fields.flatMap(({ number }) => writer.byNumber.get(number) ?? [])
      if (oneof === undefined || new Set(written.map((field) => field.oneof ?? field)).size < 2) continue
      const isNew = written.every((field) => field.oneof === undefined)
      const rule = isNew ? 'MULTIPLE_FIELDS_MOVED_TO_ONEOF' : 'FIELD_MOVED_TO_EXISTING_ONEOF'
      const names = listOf(written.map(({ name }) => name))
      problems.add(place.at(oneof.name), `the reader keeps one of ${names}, and the writer can set several (${rule})`)
    }
  }

  function compareFields(reader: Field, writer: Field, place: Place): void {
    const [readerType, writerType] = [messageOf(reader), messageOf(writer)]
    const rule = typeChange(reader, writer)
    if (rule !== undefined) {
      problems.add(place, `the reader's ${shown(reader)} cannot read the writer's ${shown(writer)} (${rule})`)
    } else if (readerType !== undefined && writerType !== undefined) {
      if (!pairs.has(writerType)) pairs.set(writerType, readerType)
    } else if (wireTypeOf(scalarOf(reader)) !== WireType.LengthDelimited) {
      if ((reader.label === 'repeated') === (writer.label === 'repeated')) return
      problems.add(place, 'a number is repeated in only one of the schemas (FIELD_NUMERIC_LABEL_CHANGED)')
    }
  }

  for (const writer of allMessages(writerFile).filter((one) => !one.isMapEntry && !isPlaceholder(one))) {
    const reader = readerFile.visible.get(writer.fullName)
    if (reader?.kind === 'message') pairs.set(writer, reader)
    else problems.add(root.at(writer.fullName), 'the reader lacks the message (MESSAGE_REMOVED)')
  }
  for (const [writer, reader] of pairs) compareMessages(reader, writer, root.at(reader.fullName))
  return problems.sentences
}

function typeChange(reader: Field, writer: Field): string | undefined {
  const [a, b] = [reader.type, writer.type]
  if (typeof a !== 'string' && typeof b !== 'string' && a.kind === b.kind) {
    if (messageOf(reader)?.isMapEntry && messageOf(writer)?.isMapEntry) return undefined
    return a.fullName === b.fullName ? undefined : 'FIELD_NAMED_TYPE_CHANGED'
  }
  if (messageOf(reader) !== undefined || messageOf(writer) !== undefined) return 'FIELD_KIND_CHANGED'
  const family = FAMILIES.find((one) => one.includes(scalarOf(reader))) ?? [scalarOf(reader)]
  if (family.includes(scalarOf(writer))) return undefined
  return typeof a === typeof b ? 'FIELD_SCALAR_KIND_CHANGED' : 'FIELD_KIND_CHANGED'
}

function shown({ type, shorthand }: Field): string {
  return typeof type === 'string' ? type : `${shorthand ?? type.kind} ${shorten(type.fullName)}`
}
