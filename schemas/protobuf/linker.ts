// Gives a file's types their full names, and resolves the names that its declarations use.

import { type Place, quote } from '../place.ts'
import {
  type Container,
  type Definition,
  type Enum,
  type Field,
  isScalar,
  jsonNameOf,
  type Message,
  newMessage,
  optionOf,
  type ProtoFile,
  qualify,
} from './model.ts'

/** A name is looked up once for each part of its scope, so the time grows with the square of this. */
const MAX_FULL_NAME_LENGTH = 1000

/**
 * `imported` has the linked files of `file.imports`, by path. A stored schema may use a type that nothing defines. It
 * gets an empty message in its place, so that the rest can be read.
 */
export function link(file: ProtoFile, imported: ReadonlyMap<string, ProtoFile>, isNew: boolean, root: Place): void {
  for (const { path, modifier } of file.imports) {
    for (const [fullName, definition] of imported.get(path)?.exported ?? []) {
      root.spend(1)
      file.visible.set(fullName, definition)
      if (modifier === 'public') file.exported.set(fullName, definition)
    }
  }

  function define(definition: Definition, place: Place): void {
    const { fullName } = definition
    if (fullName.length > MAX_FULL_NAME_LENGTH) {
      throw place.error(`a full name has more than ${MAX_FULL_NAME_LENGTH} characters`)
    }
    place.spendOn(fullName)
    if (isNew && file.visible.has(fullName)) throw place.error(`${quote(fullName)} is defined twice`)
    file.visible.set(fullName, definition)
    file.exported.set(fullName, definition)
  }

  function declare(container: Container, scope: string, place: Place): void {
    for (const type of [...container.messages, ...container.enums]) {
      type.fullName = qualify(scope, type.name)
      define(type, place)
      if (type.kind === 'message') declare(type, type.fullName, place.at(type.name))
      else indexValues(type)
    }
    for (const extend of container.extends) {
      for (const field of extend.fields) {
        define({ kind: 'extension', fullName: qualify(scope, field.name), field, extend }, place)
      }
    }
  }

  function typeNamed(name: string, scope: string, place: Place): Message | Enum {
    const type = lookUp(file, name, scope, place, (found) => found.kind !== 'extension')
    if (type === undefined && isNew) {
      // A missing import is no error by itself, because many serve only options.
      const missing = file.imports.find(({ path }) => !imported.has(path))
      const cause = missing && `, and the import ${quote(missing.path)} is neither a reference nor built in`
      throw place.error(`the type ${quote(name)} is not defined${cause ?? ' or not imported'}`)
    }
    return type ?? newMessage(name.replace(/^\./, ''), file)
  }

  function messageNamed(name: string, scope: string, place: Place): Message {
    const type = typeNamed(name, scope, place)
    if (type.kind !== 'message') throw place.error(`${quote(name)} is not a message`)
    return type
  }

  function resolve(container: Container, fields: readonly Field[], scope: string, place: Place): void {
    for (const extend of container.extends) extend.type = messageNamed(extend.typeName, scope, place)
    for (const field of [...fields, ...container.extends.flatMap((extend) => extend.fields)]) {
      field.type = isScalar(field.typeName) ? field.typeName : typeNamed(field.typeName, scope, place.at(field.name))
    }
    for (const message of container.messages) {
      const inner = place.at(message.name)
      resolve(message, message.fields, message.fullName, inner)
      indexFields(message, inner)
    }
  }

  declare(file, file.package, root)
  resolve(file, [], file.package, root)
  for (const { name, input, output } of file.services.flatMap((service) => service.methods)) {
    for (const part of [input, output]) part.type = messageNamed(part.typeName, file.package, root.at(name))
  }
}

/** Searches from the innermost scope outward. A name that starts with a dot is already full. */
export function lookUp<Found extends Definition>(
  file: ProtoFile,
  name: string,
  scope: string,
  place: Place,
  accepts: (found: Definition) => found is Found,
): Found | undefined {
  const isFull = name.startsWith('.')
  for (let outer = isFull ? '' : scope; ; outer = outer.slice(0, Math.max(outer.lastIndexOf('.'), 0))) {
    const fullName = isFull ? name.slice(1) : qualify(outer, name)
    place.spendOn(fullName)
    const found = file.visible.get(fullName)
    if (found !== undefined && accepts(found)) return found
    if (outer === '') return undefined
  }
}

function indexValues({ values, names, numbers }: Enum): void {
  for (const { name, number } of values) {
    if (!names.has(number)) names.set(number, name)
    numbers.set(name, number)
  }
}

function indexFields(message: Message, place: Place): void {
  for (const field of message.fields) message.byName.set(jsonNameOf(field), field)
  for (const field of message.fields) {
    message.byName.set(field.name, field)
    message.byNumber.set(field.number, field)
  }
  // Confluent's Java serializer spells maps out, as a repeated field of a message with this option.
  message.isMapEntry ||= optionOf(message, 'map_entry') === 'true'
  if (!message.isMapEntry) return
  const [key, value] = message.fields
  if (message.fields.length !== 2 || key!.number !== 1 || value!.number !== 2 || value!.label === 'repeated') {
    throw place.error('a map entry must have a key with the number 1 and a value with the number 2')
  }
  if (key!.label === 'repeated' || typeof key!.type !== 'string' || ['bytes', 'float', 'double'].includes(key!.type)) {
    throw place.error('the key of a map must be an integer, a bool or a string')
  }
}
