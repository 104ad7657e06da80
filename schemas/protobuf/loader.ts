// Turns a schema and the files that it imports into linked files.

import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { Place, quote } from '../place.ts'
import { builtInFile, optionsType } from './built-in.ts'
import { checkFile } from './checks.ts'
import { fromDescriptor } from './from-descriptor.ts'
import { link } from './linker.ts'
import type { ProtoFile } from './model.ts'
import { numberText } from './numbering.ts'
import { OptionDecoder } from './options.ts'
import { parseProto } from './parser.ts'
import { printProto } from './printer.ts'
import { toDescriptor } from './to-descriptor.ts'

/** The library decodes a descriptor without counting steps, and may allocate a message for every two bytes. */
const STEPS_PER_DESCRIPTOR_BYTE = 2

/** Adds all imported files to `files`, by path. */
export function loadProto(
  text: string,
  references: ReadonlyMap<string, string>,
  stored: boolean,
  files: Map<string, ProtoFile>,
): ProtoFile {
  const root = Place.start('invalid-schema')
  const loading = new Set<string>()

  function load(source: string, isNew: boolean, place: Place): ProtoFile {
    const [file, encodedOptions] = isBase64(source) ? readDescriptor(source, place) : [parseProto(source, place), []]
    for (const { path } of file.imports) {
      if (loading.has(path)) throw place.error(`${quote(path)} imports itself`)
      const imported = files.get(path) ?? loadImport(path)
      if (imported !== undefined) files.set(path, imported)
    }
    link(file, files, isNew, place)
    if (!isBase64(source)) numberText(file)
    const decoder = encodedOptions.length === 0 ? undefined : new OptionDecoder(file, place)
    for (const { typeName, bytes, target } of encodedOptions) {
      for (const option of decoder!.options(optionsType(typeName), bytes, place)) target.push(option)
    }
    return file
  }

  function loadImport(path: string): ProtoFile | undefined {
    const source = references.get(path)
    if (source === undefined) return builtInFile(path)
    loading.add(path)
    const file = load(source, false, root.at(`(reference ${path})`))
    loading.delete(path)
    return file
  }

  if (stored) return load(text, false, root)
  if (text.trim() === '') throw root.error('the schema is empty')
  // The text is what gets stored, so that is what must pass the checks.
  const file = load(isBase64(text) ? printProto(load(text, true, root)) : text, true, root)
  checkFile(file, root)
  toDescriptor(file, root) // This checks the values of options and defaults.
  return file
}

/** Every declaration in .proto text has a character that base64 lacks. */
export function isBase64(text: string): boolean {
  return /^[A-Za-z\d+/]+={0,2}$/.test(text.trim())
}

function readDescriptor(base64: string, place: Place): ReturnType<typeof fromDescriptor> {
  const bytes = Buffer.from(base64, 'base64')
  place.spend(bytes.length * STEPS_PER_DESCRIPTOR_BYTE)
  let proto: Parameters<typeof fromDescriptor>[0]
  try {
    proto = fromBinary(FileDescriptorProtoSchema, bytes)
  } catch (error) {
    const reason = error instanceof Error ? error.message : error
    throw place.error(`the schema is neither .proto text nor a FileDescriptorProto in base64: ${reason}`)
  }
  if (proto.name === '' && proto.messageType.length + proto.enumType.length === 0) {
    throw place.error('the schema is neither .proto text nor a FileDescriptorProto in base64')
  }
  return fromDescriptor(proto, place)
}
