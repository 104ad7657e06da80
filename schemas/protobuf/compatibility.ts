// Whether one Protobuf schema reads another's data. Messages are matched by name and fields by number. See "Updating A
// Message Type" in https://protobuf.dev/programming-guides/proto3/. Where the bytes would allow a change that
// Confluent's registry refuses, such as another message as a field's type, teams rely on the refusal, so it stays.

import { WireType } from '@bufbuild/protobuf/wire'
import { listOf, Place, Problems, quote, shorten } from '../place.ts'
import { type Container, type Field, type Message, messageOf, type ProtoFile, type Scalar } from './model.ts'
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
  /** Groups, map entries and imported messages are added while the fields that use them are compared. */
  const pairs: (readonly [reader: Message, writer: Message])[] = []
  const readersOf = new Map<Message, Set<Message>>()

  function addPair(reader: Message, writer: Message): void {
    const readers = readersOf.get(writer) ?? new Set()
    if (!readers.has(reader)) pairs.push([reader, writer])
    readersOf.set(writer, readers.add(reader))
  }

  function compareMessages(reader: Message, writer: Message, place: Place): void {
    const isRequired = (field: Field | undefined, owner: Message) => field && traitsOf(field, owner, place).isRequired
    for (const field of reader.fields) {
      const written = writer.byNumber.get(field.number)
      const inner = place.at(field.name)
      if (written !== undefined) compareFields(field, written, inner)
      if (written !== undefined && messageOf(field) !== undefined && messageOf(written) !== undefined) {
        if (traitsOf(field, reader, place).isGroup !== traitsOf(written, writer, place).isGroup) {
          problems.add(inner, 'the message is encoded as a group in only one of the schemas (FIELD_KIND_CHANGED)')
        }
      }
      if (isRequired(field, reader) && !isRequired(written, writer)) {
        problems.add(inner, 'the reader requires the field, and the writer does not (REQUIRED_FIELD_ADDED)')
      }
    }
    // A oneof may be removed as a whole. If a part of it stays, the reader would take the lost field for no choice.
    const keptOneofs = new Set([
      ...reader.oneofs.map(({ name }) => name),
      ...writer.fields.filter(({ number }) => reader.byNumber.has(number)).map(({ oneof }) => oneof?.name),
    ])
    for (const written of writer.fields) {
      const inner = place.at(written.name)
      if (reader.byNumber.has(written.number)) continue
      if (isRequired(written, writer)) {
        problems.add(inner, 'the reader lacks a field that the writer requires (REQUIRED_FIELD_REMOVED)')
      } else if (written.oneof !== undefined && keptOneofs.has(written.oneof.name)) {
        problems.add(inner, `the reader lacks a field of the oneof ${quote(written.oneof.name)} (ONEOF_FIELD_REMOVED)`)
      }
    }
    compareOneofs(reader, writer, place)
  }

  /** The reader keeps one field of a oneof, so the writer must not be able to set two of them. */
  function compareOneofs(reader: Message, writer: Message, place: Place): void {
    for (const [oneof, fields] of Map.groupBy(reader.fields, (field) => field.oneof)) {
      const written = fields.flatMap(({ number }) => writer.byNumber.get(number) ?? [])
      if (oneof === undefined || new Set(written.map((field) => field.oneof ?? field)).size < 2) continue
      const movedCount = written.filter((field) => field.oneof === undefined).length
      const rule = movedCount > 1 ? 'MULTIPLE_FIELDS_MOVED_TO_ONEOF' : 'FIELD_MOVED_TO_EXISTING_ONEOF'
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
      addPair(readerType, writerType)
    } else if (wireTypeOf(scalarOf(reader)) !== WireType.LengthDelimited) {
      // A list reads a single number, but a single number does not read a packed list.
      if (writer.label === '' || (reader.label === 'repeated') === (writer.label === 'repeated')) return
      problems.add(place, 'a number is repeated in only one of the schemas (FIELD_NUMERIC_LABEL_CHANGED)')
    }
  }

  for (const writer of namedMessages(writerFile, [])) {
    const reader = readerFile.visible.get(writer.fullName)
    if (reader?.kind === 'message') addPair(reader, writer)
    else problems.add(root.at(writer.fullName), 'the reader lacks the message (MESSAGE_REMOVED)')
  }
  for (const [reader, writer] of pairs) compareMessages(reader, writer, root.at(reader.fullName))
  return problems.sentences
}

/** The messages that a record can name. Groups and map entries come and go with their fields. */
function namedMessages(container: Container, fields: readonly Field[]): Message[] {
  const declaring = [...fields, ...container.extends.flatMap((extend) => extend.fields)]
  const groups = new Set(declaring.filter(({ shorthand }) => shorthand === 'group').map(messageOf))
  return container.messages
    .filter((one) => !one.isMapEntry && !isPlaceholder(one) && !groups.has(one))
    .flatMap((one) => [one, ...namedMessages(one, one.fields)])
}

function typeChange(reader: Field, writer: Field): string | undefined {
  const [a, b] = [messageOf(reader), messageOf(writer)]
  if (a !== undefined && b !== undefined) {
    const isUnnamed = (a.isMapEntry && b.isMapEntry) || reader.shorthand === 'group' || writer.shorthand === 'group'
    return isUnnamed || a.fullName === b.fullName || localName(a) === localName(b)
      ? undefined
      : 'FIELD_NAMED_TYPE_CHANGED'
  }
  if (a !== undefined || b !== undefined) return 'FIELD_KIND_CHANGED'
  const family = FAMILIES.find((one) => one.includes(scalarOf(reader))) ?? [scalarOf(reader)]
  return family.includes(scalarOf(writer)) ? undefined : 'FIELD_SCALAR_KIND_CHANGED'
}

/** An imported message may move to another package. */
function localName({ fullName, file }: Message): string {
  return fullName.startsWith(`${file.package}.`) ? fullName.slice(file.package.length + 1) : fullName
}

function shown({ type, shorthand }: Field): string {
  return typeof type === 'string' ? type : `${shorthand ?? type.kind} ${shorten(type.fullName)}`
}
