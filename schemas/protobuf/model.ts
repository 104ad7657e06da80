// A .proto file, whether it came as text or as a descriptor. See https://protobuf.dev/reference/protobuf/proto3-spec/.

/** With their numbers in FieldDescriptorProto.Type. */
export const SCALARS = {
  double: 1,
  float: 2,
  int64: 3,
  uint64: 4,
  int32: 5,
  fixed64: 6,
  fixed32: 7,
  bool: 8,
  string: 9,
  bytes: 12,
  uint32: 13,
  sfixed32: 15,
  sfixed64: 16,
  sint32: 17,
  sint64: 18,
} as const
export type Scalar = keyof typeof SCALARS

export function isScalar(name: string): name is Scalar {
  return Object.hasOwn(SCALARS, name)
}

export const MAX_FIELD_NUMBER = 2 ** 29 - 1
export const MAX_ENUM_NUMBER = 2 ** 31 - 1

/** A JavaScript string is an identifier or a number as it was written, and a Buffer is a quoted string. */
export type OptionValue = string | Buffer | OptionValue[] | { readonly entries: readonly Option[] }

export interface Option {
  /** As it was written, such as `deprecated` or `(my.option).part`. */
  readonly name: string
  readonly value: OptionValue
}

export interface Declaration {
  readonly name: string
  readonly options: Option[]
}

/** Both ends are included. */
export interface Range {
  readonly first: number
  readonly last: number
}

export interface Field extends Declaration {
  readonly kind: 'field'
  readonly number: number
  readonly label: '' | 'optional' | 'required' | 'repeated'
  /** As it was written. */
  readonly typeName: string
  /** The linker sets the type. */
  type: Scalar | Message | Enum
  readonly oneof: Declaration | undefined
  /** Set if the field's declaration also declares its type. */
  readonly shorthand: 'map' | 'group' | undefined
}

export interface Extend {
  readonly typeName: string
  /** The linker sets the extended message. */
  type: Message | undefined
  readonly fields: Field[]
}

/** What a file and a message have in common. */
export interface Container extends Declaration {
  /** In the order that message indexes count, once the file is loaded (numbering.ts). */
  readonly messages: Message[]
  readonly enums: Enum[]
  readonly extends: Extend[]
}

/** By their numbers in SymbolVisibility. */
export const VISIBILITIES = [undefined, 'local', 'export'] as const

interface Type extends Declaration {
  /** The linker sets the full name. */
  fullName: string
  /** Since edition 2024, a type can say whether other files may use it. */
  visibility?: (typeof VISIBILITIES)[number]
  readonly reservedRanges: Range[]
  readonly reservedNames: string[]
}

export interface Message extends Container, Type {
  readonly kind: 'message'
  readonly file: ProtoFile
  /** Including those of the oneofs. */
  readonly fields: Field[]
  readonly oneofs: Declaration[]
  readonly extensionRanges: (Range & { readonly options: Option[] })[]
  /** The linker fills these. A field is found by its name and by its JSON name. */
  readonly byNumber: Map<number, Field>
  readonly byName: Map<string, Field>
  isMapEntry: boolean
  /** Among the messages of its container, in the text that it came from. */
  position?: number
}

export interface Enum extends Type {
  readonly kind: 'enum'
  readonly values: (Declaration & { readonly number: number })[]
  /** The linker fills these. */
  readonly names: Map<number, string>
  readonly numbers: Map<string, number>
}

export interface MethodPart {
  readonly typeName: string
  readonly isStream: boolean
  /** The linker sets the type. */
  type: Message | undefined
}

export interface Service extends Declaration {
  readonly methods: (Declaration & { readonly input: MethodPart; readonly output: MethodPart })[]
}

export interface Extension {
  readonly kind: 'extension'
  readonly fullName: string
  readonly field: Field
  readonly extend: Extend
}

export type Definition = Message | Enum | Extension

export interface ProtoFile extends Container {
  /** `proto2`, `proto3`, an edition's year, or empty, which means proto2. */
  syntax: string
  package: string
  readonly imports: { readonly path: string; readonly modifier: '' | 'public' | 'weak' | 'option' }[]
  readonly services: Service[]
  /** The linker fills these by full name: what the file can use, and what a file that imports it can use. */
  readonly visible: Map<string, Definition>
  readonly exported: Map<string, Definition>
}

export function newFile(): ProtoFile {
  const container = { name: '', options: [], messages: [], enums: [], extends: [] }
  return { ...container, syntax: '', package: '', imports: [], services: [], visible: new Map(), exported: new Map() }
}

/** A message allocates about as much as this many steps may. */
export const STEPS_PER_TYPE = 20

export function newMessage(name: string, file: ProtoFile): Message {
  return {
    kind: 'message',
    name,
    fullName: name,
    file,
    options: [],
    messages: [],
    enums: [],
    extends: [],
    fields: [],
    oneofs: [],
    extensionRanges: [],
    reservedRanges: [],
    reservedNames: [],
    byNumber: new Map(),
    byName: new Map(),
    isMapEntry: false,
  }
}

export function newEnum(name: string): Enum {
  const lists = { options: [], values: [], reservedRanges: [], reservedNames: [] }
  return { kind: 'enum', name, fullName: name, ...lists, names: new Map(), numbers: new Map() }
}

export function newField(name: string, number: number, typeName: string, more: Partial<Field> = {}): Field {
  const unset = { label: '', type: 'bytes', oneof: undefined, shorthand: undefined } as const
  return { kind: 'field', name, number, typeName, options: [], ...unset, ...more }
}

export const EDITIONS: ReadonlyMap<string, number> = new Map([
  ['2023', 1000],
  ['2024', 1001],
])

export function optionOf({ options }: Declaration, name: string): OptionValue | undefined {
  return options.find((option) => option.name === name)?.value
}

export function messageOf({ type }: Field): Message | undefined {
  return typeof type !== 'string' && type.kind === 'message' ? type : undefined
}

export function enumOf({ type }: Field): Enum | undefined {
  return typeof type !== 'string' && type.kind === 'enum' ? type : undefined
}

/** The key and the value of a map field. */
export function mapEntryOf(field: Field): readonly [key: Field, value: Field] | undefined {
  const entry = messageOf(field)
  return field.label === 'repeated' && entry?.isMapEntry ? [entry.byNumber.get(1)!, entry.byNumber.get(2)!] : undefined
}

export function camelCase(name: string): string {
  return name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

export function mapEntryName(fieldName: string): string {
  return `${camelCase(`_${fieldName}`)}Entry`
}

export function jsonNameOf(field: Field): string {
  const declared = optionOf(field, 'json_name')
  return Buffer.isBuffer(declared) ? declared.toString() : camelCase(field.name)
}

export function qualify(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}

/** All messages, each before those nested in it. */
export function allMessages({ messages }: Container, found: Message[] = []): Message[] {
  for (const message of messages) {
    found.push(message)
    allMessages(message, found)
  }
  return found
}
