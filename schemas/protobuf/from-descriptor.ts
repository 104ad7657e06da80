// Reads a FileDescriptorProto, which is how Confluent's Python, Go and JavaScript serializers send a schema.

import { type DescMessage, isFieldSet, type MessageShape, toBinary } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { type Place, quote } from '../place.ts'
import {
  type Container,
  camelCase,
  type Declaration,
  EDITIONS,
  type Enum,
  type Field,
  type Message,
  mapEntryName,
  newEnum,
  newField,
  newFile,
  newMessage,
  type Option,
  type ProtoFile,
  qualify,
  SCALARS,
  STEPS_PER_TYPE,
  VISIBILITIES,
} from './model.ts'
import { isIdentifier, unescaped } from './tokens.ts'

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt
const SCALAR_NAMES = new Map<number, string>(Object.entries(SCALARS).map(([name, number]) => [number, name]))

/** Options can be decoded only once the file is linked, because they may use its types. */
export interface EncodedOptions {
  readonly typeName: string
  readonly bytes: Uint8Array
  /** Where the decoded options belong. */
  readonly target: Option[]
}

export function fromDescriptor(proto: wkt.FileDescriptorProto, root: Place): [ProtoFile, EncodedOptions[]] {
  const file = newFile()
  const encoded: EncodedOptions[] = []

  function optionsOf<Desc extends DescMessage>(
    desc: Desc,
    value: MessageShape<Desc> | undefined,
    target: Option[] = [],
  ) {
    if (value !== undefined) encoded.push({ typeName: desc.typeName, bytes: toBinary(desc, value), target })
    return target
  }

  function readField(proto: wkt.FieldDescriptorProto, scope: string, place: Place, owner: Owner): Field {
    const name = identifier(proto.name, place)
    const has = (member: 'oneofIndex' | 'defaultValue') =>
      isFieldSet(proto, wkt.FieldDescriptorProtoSchema.field[member])
    const isInOneof = has('oneofIndex') && !proto.proto3Optional
    const oneof = isInOneof ? owner.oneofs[proto.oneofIndex] : undefined
    if (isInOneof && oneof === undefined) throw place.at(name).error('the oneof does not exist')
    const typeName = proto.typeName === '' ? SCALAR_NAMES.get(proto.type) : dottedName(proto.typeName, place)
    if (typeName === undefined) throw place.at(name).error('the field has no type')
    const options: Option[] = []
    if (has('defaultValue')) options.push({ name: 'default', value: defaultOf(proto, place) })
    if (proto.jsonName !== '' && proto.jsonName !== camelCase(name)) {
      options.push({ name: 'json_name', value: Buffer.from(proto.jsonName) })
    }
    optionsOf(wkt.FieldOptionsSchema, proto.options, options)
    const isOptional = proto.proto3Optional || (file.syntax === 'proto2' && !isInOneof)
    const plain = proto.label === Label.REQUIRED ? 'required' : isOptional ? 'optional' : ''
    const label = proto.label === Label.REPEATED ? 'repeated' : plain
    const entryName = mapEntryName(name)
    const isMap = label === 'repeated' && owner.entries.has(entryName) && typeName === `.${qualify(scope, entryName)}`
    const isGroup = proto.type === Type.GROUP && file.syntax === 'proto2'
    const shorthand = isMap ? 'map' : isGroup ? 'group' : undefined
    if (isGroup && !owner.groups.delete(typeName)) throw place.at(name).error('the group is not a nested message')
    return newField(name, proto.number, typeName, { label, oneof, options, shorthand })
  }

  function readDefinitions(container: Container, parts: Parts, scope: string, place: Place): Owner {
    for (const message of parts.messages) container.messages.push(readMessage(message, scope, place))
    for (const one of parts.enums) container.enums.push(readEnum(one, place))
    const owner = {
      oneofs: parts.oneofs,
      entries: new Set(container.messages.filter((one) => one.isMapEntry).map((one) => one.name)),
      groups: new Set(container.messages.map((one) => `.${qualify(scope, one.name)}`)),
    }
    for (const [typeName, protos] of Map.groupBy(parts.extensions, ({ extendee }) => dottedName(extendee, place))) {
      const fields = protos.map((one) => readField(one, scope, place, owner))
      container.extends.push({ typeName, type: undefined, fields })
    }
    return owner
  }

  function readMessage(proto: wkt.DescriptorProto, outerScope: string, outer: Place): Message {
    const message = newMessage(identifier(proto.name, outer), file)
    const scope = qualify(outerScope, message.name)
    const place = outer.at(message.name)
    place.spend(STEPS_PER_TYPE + ((1 + proto.field.length) * scope.length) / 32)
    message.visibility = VISIBILITIES[proto.visibility]
    message.isMapEntry = proto.options?.mapEntry ?? false
    optionsOf(wkt.MessageOptionsSchema, proto.options, message.options)
    const oneofs = proto.oneofDecl.map(({ name, options }) => ({
      name: identifier(name, place),
      options: optionsOf(wkt.OneofOptionsSchema, options),
    }))
    const parts = { messages: proto.nestedType, enums: proto.enumType, extensions: proto.extension, oneofs }
    const owner = readDefinitions(message, parts, scope, place)
    for (const field of proto.field) message.fields.push(readField(field, scope, place, owner))
    // A oneof without fields here is one that protoc made for an optional field of proto3.
    const used = new Set(message.fields.map(({ oneof }) => oneof))
    for (const oneof of oneofs) if (used.has(oneof)) message.oneofs.push(oneof)
    for (const { start, end, options } of proto.extensionRange) {
      const decoded = optionsOf(wkt.ExtensionRangeOptionsSchema, options)
      message.extensionRanges.push({ first: start, last: end - 1, options: decoded })
    }
    for (const { start, end } of proto.reservedRange) message.reservedRanges.push({ first: start, last: end - 1 })
    for (const name of proto.reservedName) message.reservedNames.push(name)
    return message
  }

  function readEnum(proto: wkt.EnumDescriptorProto, place: Place): Enum {
    place.spend(STEPS_PER_TYPE)
    const result = newEnum(identifier(proto.name, place))
    result.visibility = VISIBILITIES[proto.visibility]
    optionsOf(wkt.EnumOptionsSchema, proto.options, result.options)
    for (const { name, number, options } of proto.value) {
      const decoded = optionsOf(wkt.EnumValueOptionsSchema, options)
      result.values.push({ name: identifier(name, place), number, options: decoded })
    }
    for (const { start, end } of proto.reservedRange) result.reservedRanges.push({ first: start, last: end })
    for (const name of proto.reservedName) result.reservedNames.push(name)
    return result
  }

  file.syntax = syntaxOf(proto, root)
  file.package = proto.package === '' ? '' : dottedName(proto.package, root)
  const [publics, weaks] = [new Set(proto.publicDependency), new Set(proto.weakDependency)]
  proto.dependency.forEach((path, index) => {
    file.imports.push({ path, modifier: publics.has(index) ? 'public' : weaks.has(index) ? 'weak' : '' })
  })
  for (const path of proto.optionDependency) file.imports.push({ path, modifier: 'option' })
  optionsOf(wkt.FileOptionsSchema, proto.options, file.options)
  const parts = { messages: proto.messageType, enums: proto.enumType, extensions: proto.extension, oneofs: [] }
  readDefinitions(file, parts, file.package, root)
  for (const service of proto.service) {
    const methods = service.method.map((method) => ({
      name: identifier(method.name, root),
      input: { typeName: dottedName(method.inputType, root), isStream: method.clientStreaming, type: undefined },
      output: { typeName: dottedName(method.outputType, root), isStream: method.serverStreaming, type: undefined },
      options: optionsOf(wkt.MethodOptionsSchema, method.options),
    }))
    const options = optionsOf(wkt.ServiceOptionsSchema, service.options)
    file.services.push({ name: identifier(service.name, root), options, methods })
  }
  return [file, encoded]
}

interface Parts {
  readonly messages: readonly wkt.DescriptorProto[]
  readonly enums: readonly wkt.EnumDescriptorProto[]
  readonly extensions: readonly wkt.FieldDescriptorProto[]
  readonly oneofs: readonly Declaration[]
}

/** What a field may refer to in the message or file that declares it. */
interface Owner {
  readonly oneofs: readonly Declaration[]
  /** The names of the nested map entries. */
  readonly entries: ReadonlySet<string>
  /** The full names of the nested messages that no group field has taken yet. */
  readonly groups: Set<string>
}

function syntaxOf({ syntax, edition }: wkt.FileDescriptorProto, place: Place): string {
  if (syntax === '' || syntax === 'proto2' || syntax === 'proto3') return syntax || 'proto2'
  const year = [...EDITIONS].find(([, number]) => syntax === 'editions' && number === edition)?.[0]
  if (year === undefined) throw place.error('the syntax or the edition is not supported')
  return year
}

function defaultOf({ type, defaultValue }: wkt.FieldDescriptorProto, place: Place): string | Buffer {
  if (type === Type.STRING) return Buffer.from(defaultValue)
  if (type === Type.BYTES) return unescaped(defaultValue, place)
  if (!/^[\w.+-]+$/.test(defaultValue)) throw place.error(`${quote(defaultValue)} is not a valid default`)
  return defaultValue
}

function identifier(name: string, place: Place): string {
  if (!isIdentifier(name)) throw place.error(`${quote(name)} is not a valid name`)
  return name
}

function dottedName(name: string, place: Place): string {
  for (const part of name.replace(/^\./, '').split('.')) identifier(part, place)
  return name
}
