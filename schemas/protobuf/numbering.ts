// A record names its message by indexes, and clients count in two ways. Those that work with descriptors count every
// nested type, including those of maps and groups. Java's works with text, and counts only the `message` declarations.
// Both agree if the types that a text implies come last, so that is the order of every file that came as text.
// Where a descriptor has such a type earlier, its text gets an empty message in that place. Spelling the entry out
// would do for Java, but parsers that follow protoc refuse it.

import {
  allMessages,
  type Field,
  type Message,
  mapEntryName,
  mapEntryOf,
  messageOf,
  newMessage,
  type ProtoFile,
  qualify,
} from './model.ts'

const fieldsOf = (owner: ProtoFile | Message): Field[] => [
  ...('fields' in owner ? owner.fields : []),
  ...owner.extends.flatMap(({ fields }) => fields),
]

/** The map fields of a message whose entry types a text can imply. Java names the entry of `tags` `tagsEntry`. */
export function mapFieldsOf(owner: Message): Field[] {
  const nameOf = (field: Field) => qualify(owner.fullName, mapEntryName(field.name)).toLowerCase()
  return owner.fields.filter((field) => mapEntryOf(field) && messageOf(field)!.fullName.toLowerCase() === nameOf(field))
}

const PLACEHOLDER_SUFFIX = '_Index'

export const isPlaceholder = ({ name, fields, messages, enums }: Message): boolean =>
  name.endsWith(PLACEHOLDER_SUFFIX) && fields.length + messages.length + enums.length === 0

/** For a printed text. */
export const withoutPlaceholders = (text: string): string => text.replace(/^ *message \w+_Index \{\}\n/gm, '')

/** What a text that implies some of these messages must declare, so that the others keep their indexes. */
export function declaredOf(messages: readonly Message[], implied: ReadonlySet<Message | undefined>): Message[] {
  const lastRecord = messages.findLastIndex(({ isMapEntry }) => !isMapEntry)
  const lastDeclared = messages.findLastIndex((one) => !one.isMapEntry && !implied.has(one))
  return messages.flatMap((one, index) => {
    if (!implied.has(one)) return one
    return index < (one.isMapEntry ? lastRecord : lastDeclared)
      ? newMessage(one.name + PLACEHOLDER_SUFFIX, one.file)
      : []
  })
}

/** For a linked file that came as text. Groups come before maps, and each by the numbers of their fields. */
export function numberText(file: ProtoFile): void {
  for (const owner of [file, ...allMessages(file)]) {
    const implying = fieldsOf(owner).filter(({ shorthand }) => shorthand !== undefined)
    implying.sort((a, b) => Number(a.shorthand === 'map') - Number(b.shorthand === 'map') || a.number - b.number)
    const ranks = new Map(implying.map((field, index) => [messageOf(field), index]))
    for (const [index, message] of owner.messages.entries()) message.position = index
    owner.messages.sort((a, b) => (ranks.get(a) ?? -1) - (ranks.get(b) ?? -1))
  }
}
