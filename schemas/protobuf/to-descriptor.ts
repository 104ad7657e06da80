// Writes a linked file as the FileDescriptorProto that protoc would make of it.

import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import type { Place } from '../place.ts'
import { bufferOf } from '../scalars.ts'
import { optionsType } from './built-in.ts'
import {
  type Container,
  type Declaration,
  EDITIONS,
  type Enum,
  type Field,
  jsonNameOf,
  type Message,
  type Option,
  optionOf,
  type ProtoFile,
  SCALARS,
  VISIBILITIES,
} from './model.ts'
import { constantOf, constantText, encodeOptions } from './options.ts'
import { escaped } from './tokens.ts'

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt

/** Confluent's clients expect this name, and replace it when they import the file. */
const FILE_NAME = 'default'

export function toDescriptor(file: ProtoFile, root: Place): Uint8Array {
  function optionsOf<Desc extends DescMessage>(desc: Desc, options: readonly Option[], scope: string, place: Place) {
    if (options.length === 0) return undefined
    const bytes = encodeOptions(optionsType(desc.typeName), options, file, scope, place)
    try {
      return fromBinary(desc, bytes)
    } catch (error) {
      throw place.error(`the options are not valid: ${error instanceof Error ? error.message : error}`)
    }
  }

  function typeName(type: Message | Enum | undefined, place: Place): string {
    place.spend(type!.fullName.length / 4) // A short name in the text can stand for a long one here.
    return `.${type!.fullName}`
  }

  function field(field: Field, scope: string, outer: Place) {
    const { name, number, label, type } = field
    const place = outer.at(name)
    place.spend(10)
    const named = field.shorthand === 'group' ? Type.GROUP : Type.MESSAGE
    const options = field.options.filter((option) => option.name !== 'default' && option.name !== 'json_name')
    return {
      name,
      number,
      label: label === 'repeated' ? Label.REPEATED : label === 'required' ? Label.REQUIRED : Label.OPTIONAL,
      type: typeof type === 'string' ? SCALARS[type] : type.kind === 'enum' ? Type.ENUM : named,
      typeName: typeof type === 'string' ? undefined : typeName(type, place),
      defaultValue: defaultOf(field, place),
      jsonName: jsonNameOf(field),
      proto3Optional: file.syntax === 'proto3' && label === 'optional' ? true : undefined,
      options: optionsOf(wkt.FieldOptionsSchema, options, scope, place),
    }
  }

  function definitions(container: Container, scope: string, place: Place) {
    return {
      enumType: container.enums.map((one) => enumeration(one, place.at(one.name))),
      extension: container.extends.flatMap(({ type, fields }) =>
        fields.map((one) => ({ ...field(one, scope, place), extendee: typeName(type, place) })),
      ),
    }
  }

  function message(type: Message, outer: Place): MessageInitShape<typeof wkt.DescriptorProtoSchema> {
    const scope = type.fullName
    const place = outer.at(type.name)
    const oneofDecl = type.oneofs.map(({ name, options }) => ({
      name,
      options: optionsOf(wkt.OneofOptionsSchema, options, scope, place),
    }))
    const indexes = new Map<Declaration | undefined, number>(type.oneofs.map((oneof, index) => [oneof, index]))
    const names = new Set([...type.fields, ...type.oneofs].map(({ name }) => name))
    const fields = type.fields.map((one) => {
      const proto = field(one, scope, place)
      if (!proto.proto3Optional) return { ...proto, oneofIndex: indexes.get(one.oneof) }
      // An optional field of proto3 gets a oneof of its own, after the declared ones.
      let name = one.name.startsWith('_') ? one.name : `_${one.name}`
      for (; names.has(name); place.spendOn(name)) name = `X${name}`
      names.add(name)
      return { ...proto, oneofIndex: oneofDecl.push({ name, options: undefined }) - 1 }
    })
    const options = type.isMapEntry ? [...type.options, { name: 'map_entry', value: 'true' }] : type.options
    return {
      name: type.name,
      visibility: VISIBILITIES.indexOf(type.visibility) || undefined,
      field: fields,
      oneofDecl,
      nestedType: type.messages.map((one) => message(one, place)),
      ...definitions(type, scope, place),
      extensionRange: type.extensionRanges.map(({ first, last, options }) => ({
        start: first,
        end: last + 1,
        options: optionsOf(wkt.ExtensionRangeOptionsSchema, options, scope, place),
      })),
      reservedRange: type.reservedRanges.map(({ first, last }) => ({ start: first, end: last + 1 })),
      reservedName: type.reservedNames,
      options: optionsOf(wkt.MessageOptionsSchema, options, scope, place),
    }
  }

  function enumeration(type: Enum, place: Place) {
    return {
      name: type.name,
      visibility: VISIBILITIES.indexOf(type.visibility) || undefined,
      value: type.values.map(({ name, number, options }) => ({
        name,
        number,
        options: optionsOf(wkt.EnumValueOptionsSchema, options, type.fullName, place.at(name)),
      })),
      reservedRange: type.reservedRanges.map(({ first, last }) => ({ start: first, end: last })),
      reservedName: type.reservedNames,
      options: optionsOf(wkt.EnumOptionsSchema, type.options, type.fullName, place),
    }
  }

  const scope = file.package
  const edition = EDITIONS.get(file.syntax)
  const imports = file.imports.filter(({ modifier }) => modifier !== 'option')
  const importsThatAre = (modifier: string) => imports.flatMap((one, at) => (one.modifier === modifier ? at : []))
  const proto = create(wkt.FileDescriptorProtoSchema, {
    name: FILE_NAME,
    package: scope || undefined,
    syntax: edition !== undefined ? 'editions' : file.syntax === 'proto3' ? 'proto3' : undefined,
    edition,
    dependency: imports.map(({ path }) => path),
    optionDependency: file.imports.flatMap(({ path, modifier }) => (modifier === 'option' ? path : [])),
    publicDependency: importsThatAre('public'),
    weakDependency: importsThatAre('weak'),
    messageType: file.messages.map((one) => message(one, root)),
    ...definitions(file, scope, root),
    service: file.services.map(({ name, methods, options }) => ({
      name,
      method: methods.map(({ name, input, output, options }) => ({
        name,
        inputType: typeName(input.type, root),
        outputType: typeName(output.type, root),
        clientStreaming: input.isStream || undefined,
        serverStreaming: output.isStream || undefined,
        options: optionsOf(wkt.MethodOptionsSchema, options, scope, root.at(name)),
      })),
      options: optionsOf(wkt.ServiceOptionsSchema, options, scope, root.at(name)),
    })),
    options: optionsOf(wkt.FileOptionsSchema, file.options, scope, root),
  })
  return toBinary(wkt.FileDescriptorProtoSchema, proto)
}

function defaultOf(field: Field, place: Place): string | undefined {
  const written = optionOf(field, 'default')
  if (written === undefined) return undefined
  const value = constantOf(field, written, place.at('default'))
  if (!(value instanceof Uint8Array)) return String(constantText(field, value, place))
  return field.type === 'bytes' ? escaped(bufferOf(value), true) : bufferOf(value).toString()
}
