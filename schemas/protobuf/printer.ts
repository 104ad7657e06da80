// The canonical text of a .proto file, without comments. Messages keep their order, because records refer to them by
// index (numbering.ts).

import { MAX_SCHEMA_SIZE } from '../limits.ts'
import { SchemaError } from '../schema.ts'
import {
  type Container,
  type Declaration,
  EDITIONS,
  type Enum,
  type Extend,
  type Field,
  MAX_ENUM_NUMBER,
  MAX_FIELD_NUMBER,
  type Message,
  type MethodPart,
  mapEntryOf,
  messageOf,
  type Option,
  type OptionValue,
  type ProtoFile,
  type Range,
  type Service,
} from './model.ts'
import { declaredOf, mapFieldsOf } from './numbering.ts'
import { escaped, isIdentifier } from './tokens.ts'

/** Full names make a text longer than the one that is stored. */
const MAX_FINGERPRINTED_SIZE = 4 * MAX_SCHEMA_SIZE

export interface Style {
  /** Type names are full, and imports, options, fields, values and reservations are sorted. */
  readonly normalize?: boolean
  /** With `normalize`: no map's entry takes an index, even if that changes the indexes of other messages. */
  readonly renumber?: boolean
  /** With `normalize`, for the text of a fingerprint: what to print in place of each list of options. */
  readonly canonical?: ReadonlyMap<readonly Option[], readonly Option[]>
}

export function printProto(file: ProtoFile, style: Style = {}): string {
  return new Printer(file, style).file()
}

const quoted = (text: string) => `"${escaped(Buffer.from(text))}"`
const withVisibility = ({ visibility }: Message | Enum, head: string) => (visibility ? `${visibility} ${head}` : head)

class Printer {
  readonly #file: ProtoFile
  readonly #normalize: boolean
  readonly #style: Style
  /** The fields that are printed as `map<…>`. */
  readonly #maps = new Set<Field>()
  #text = ''
  #indent = ''
  /** Whether the current block has a line yet, and whether a blank line is due before its next one. */
  #state: 'empty' | 'open' | 'gap' = 'empty'

  constructor(file: ProtoFile, style: Style) {
    this.#file = file
    this.#normalize = style.normalize ?? false
    this.#style = style
  }

  file(): string {
    const file = this.#file
    const syntax = this.#style.canonical ? file.syntax || 'proto2' : file.syntax
    if (syntax !== '') this.#line(`${EDITIONS.has(syntax) ? 'edition' : 'syntax'} = "${syntax}";`)
    if (file.package !== '') this.#line(`package ${file.package};`)
    this.#section(
      this.#sorted(file.imports, ({ path, modifier }) => `${Number(modifier === 'option')}${path}`),
      ({ path, modifier }) => this.#line(`import ${modifier === '' ? '' : `${modifier} `}${quoted(path)};`),
    )
    this.#options(file)
    this.#definitions(file, this.#spelledOut(file, []))
    this.#section(file.services, (service) => this.#service(service))
    return this.#text
  }

  #definitions(container: Container, messages: readonly Message[]): void {
    this.#section([...messages, ...this.#sorted(container.enums, ({ name }) => name)], (type) =>
      type.kind === 'message' ? this.#message(type, `message ${type.name}`) : this.#enum(type),
    )
    // A descriptor does not say which extensions were declared in one block.
    const blocks = Map.groupBy(container.extends, (extend) => (this.#normalize ? this.#typeName(extend) : extend))
    const joined = [...blocks.values()].map((all) => ({ ...all[0]!, fields: all.flatMap(({ fields }) => fields) }))
    this.#section(
      this.#sorted(joined, (extend) => this.#typeName(extend)),
      (extend) => this.#extend(extend),
    )
  }

  /** The nested messages that are not declared by a map or group field. */
  #spelledOut(container: Container, fields: readonly Field[]): Message[] {
    const all = [...fields, ...container.extends.flatMap((extend) => extend.fields)]
    const implied = new Set(all.filter((field) => this.#impliesType(field)).map(messageOf))
    const counts = (message: Message) => !(this.#style.renumber && message.isMapEntry && implied.has(message))
    return declaredOf(container.messages.filter(counts), implied)
  }

  #impliesType(field: Field): boolean {
    return field.shorthand === 'group' || this.#maps.has(field)
  }

  #message(message: Message, head: string): void {
    for (const field of mapFieldsOf(message)) {
      if (this.#normalize || field.shorthand === 'map') this.#maps.add(field)
    }
    const spelledOut = this.#spelledOut(message, message.fields)
    const fields = Map.groupBy(
      this.#sorted(message.fields, ({ number }) => number),
      ({ oneof }) => oneof,
    )
    // Go's client counts an implied type at its field, as protoc does. A text therefore keeps the order in which it was
    // written, and otherwise the declared messages come first, which all clients count alike.
    let printed = 0
    const makeRoomFor = (field: Field) => {
      if (!this.#impliesType(field)) return
      const end = field.shorthand && !this.#style.canonical ? messageOf(field)!.position : undefined
      for (let next = spelledOut[printed]; next !== undefined; next = spelledOut[++printed]) {
        if (end !== undefined && (next.position ?? 0) > end) return
        this.#message(next, `message ${next.name}`)
      }
    }
    this.#block(withVisibility(message, head), () => {
      this.#reserved(message, MAX_FIELD_NUMBER)
      this.#options(message)
      this.#section(fields.get(undefined) ?? [], (field) => {
        makeRoomFor(field)
        this.#field(field)
      })
      this.#section(
        this.#sorted(message.oneofs, (oneof) => fields.get(oneof)?.[0]?.number ?? 0),
        (oneof) => {
          const members = fields.get(oneof) ?? []
          members.forEach(makeRoomFor)
          this.#block(`oneof ${oneof.name}`, () => {
            this.#options(oneof)
            this.#section(members, (field) => this.#field(field))
          })
        },
      )
      this.#section(
        this.#sorted(message.extensionRanges, ({ first }) => first),
        (range) => this.#line(`extensions ${rangeText(range, MAX_FIELD_NUMBER)}${this.#shortOptions(range.options)};`),
      )
      this.#definitions(message, spelledOut.slice(printed))
    })
  }

  #field(field: Field): void {
    const label = field.label === '' ? '' : `${field.label} `
    const rest = ` = ${field.number}${this.#shortOptions(field.options)}`
    if (field.shorthand === 'group') {
      const group = messageOf(field)!
      this.#message(group, `${label}group ${group.name}${rest}`)
    } else if (this.#maps.has(field)) {
      const types = mapEntryOf(field)!.map((part) => this.#typeName(part))
      this.#line(`map<${types.join(', ')}> ${field.name}${rest};`)
    } else {
      this.#line(`${label}${this.#typeName(field)} ${field.name}${rest};`)
    }
  }

  #typeName({ type, typeName }: Field | Extend | MethodPart): string {
    return this.#normalize && typeof type === 'object' ? `.${type.fullName}` : typeName
  }

  #enum(type: Enum): void {
    // The first value is the default, so it stays the first.
    const values = [...type.values.slice(0, 1), ...this.#sorted(type.values.slice(1), ({ number }) => number)]
    this.#block(withVisibility(type, `enum ${type.name}`), () => {
      this.#reserved(type, MAX_ENUM_NUMBER)
      this.#options(type)
      this.#section(values, ({ name, number, options }) =>
        this.#line(`${name} = ${number}${this.#shortOptions(options)};`),
      )
    })
  }

  #reserved({ reservedRanges, reservedNames }: Message | Enum, max: number): void {
    const isBare = (name: string) => EDITIONS.has(this.#file.syntax) && isIdentifier(name)
    const ranges = this.#sorted(reservedRanges, ({ first }) => first).map((range) => rangeText(range, max))
    const names = this.#sorted(reservedNames, (name) => name).map((name) => (isBare(name) ? name : quoted(name)))
    for (const list of [ranges, names]) if (list.length > 0) this.#line(`reserved ${list.join(', ')};`)
  }

  #extend(extend: Extend): void {
    this.#block(`extend ${this.#typeName(extend)}`, () => {
      for (const field of this.#sorted(extend.fields, ({ number }) => number)) this.#field(field)
    })
  }

  #service(service: Service): void {
    const part = (one: MethodPart) => `(${one.isStream ? 'stream ' : ''}${this.#typeName(one)})`
    this.#block(`service ${service.name}`, () => {
      this.#options(service)
      this.#section(service.methods, (method) => {
        const head = `rpc ${method.name} ${part(method.input)} returns ${part(method.output)}`
        if (method.options.length === 0) this.#line(`${head};`)
        else this.#block(head, () => this.#options(method))
      })
    })
  }

  #options({ options }: Declaration): void {
    this.#section(this.#assignments(options, ' = '), (assignment) => this.#line(`option ${assignment};`))
  }

  #shortOptions(options: readonly Option[]): string {
    const assignments = this.#assignments(options, ' = ')
    return assignments.length === 0 ? '' : ` [${assignments.join(', ')}]`
  }

  #assignments(written: readonly Option[], sign: string): string[] {
    const options = this.#style.canonical?.get(written) ?? written
    return this.#sorted(options, ({ name }) => name).map(({ name, value }) => `${name}${sign}${this.#value(value)}`)
  }

  #value(value: OptionValue): string {
    if (typeof value === 'string') return value
    if (Buffer.isBuffer(value)) return `"${escaped(value)}"`
    if (Array.isArray(value)) return `[${value.map((item) => this.#value(item)).join(', ')}]`
    return value.entries.length === 0 ? '{}' : `{ ${this.#assignments(value.entries, ': ').join(', ')} }`
  }

  #sorted<Item>(items: readonly Item[], keyOf: (item: Item) => string | number): readonly Item[] {
    if (!this.#normalize) return items
    return items.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : keyOf(a) > keyOf(b) ? 1 : 0))
  }

  /** A blank line separates a section from the one before it. */
  #section<Item>(items: readonly Item[], print: (item: Item) => void): void {
    if (items.length > 0 && this.#state === 'open') this.#state = 'gap'
    for (const item of items) print(item)
  }

  #block(head: string, body: () => void): void {
    this.#line(head, ' {')
    const outer = this.#indent
    const length = this.#text.length
    this.#indent += '  '
    this.#state = 'empty'
    body()
    this.#indent = outer
    this.#text += this.#text.length === length ? '}\n' : `${outer}}\n`
    this.#state = 'open'
  }

  /** The first line of a block ends the line of its head, so that an empty block is `{}`. */
  #line(line: string, end = '\n'): void {
    const needsBreak = this.#state === 'gap' || (this.#state === 'empty' && this.#indent !== '')
    this.#text += `${needsBreak ? '\n' : ''}${this.#indent}${line}${end}`
    this.#state = 'open'
    const maxSize = this.#style.canonical ? MAX_FINGERPRINTED_SIZE : MAX_SCHEMA_SIZE
    if (this.#text.length > maxSize) {
      throw new SchemaError('limit', `The schema's canonical text has more than ${maxSize} characters.`)
    }
  }
}

function rangeText({ first, last }: Range, max: number): string {
  return first === last ? String(first) : `${first} to ${last === max ? 'max' : last}`
}
