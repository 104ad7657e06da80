// Reads .proto text. Type names are resolved later, by the linker. The parser of protobufjs is not used, because it
// loses what a registry has to give back: the order of declarations, and options as they were written.

import type { Place } from '../place.ts'
import {
  type Container,
  type Declaration,
  EDITIONS,
  type Enum,
  type Field,
  MAX_ENUM_NUMBER,
  MAX_FIELD_NUMBER,
  type Message,
  type MethodPart,
  mapEntryName,
  newEnum,
  newField,
  newFile,
  newMessage,
  type Option,
  type OptionValue,
  type ProtoFile,
  type Range,
  type Service,
  STEPS_PER_TYPE,
  VISIBILITIES,
} from './model.ts'
import { isIdentifier, Tokens } from './tokens.ts'

export function parseProto(text: string, place: Place): ProtoFile {
  return new Parser(text, place).file()
}

const LABELS = ['optional', 'required', 'repeated'] as const
const IMPORT_MODIFIERS = ['public', 'weak', 'option'] as const

class Parser {
  readonly #tokens: Tokens
  readonly #root: Place
  readonly #file = newFile()

  constructor(text: string, root: Place) {
    this.#tokens = new Tokens(text, root)
    this.#root = root
  }

  file(): ProtoFile {
    const tokens = this.#tokens
    const place = this.#root
    while (tokens.next !== '') {
      if (tokens.accept(';') || this.#option(this.#file) || this.#definition(this.#file, place)) continue
      if (tokens.accept('service')) {
        this.#file.services.push(this.#service(place))
      } else {
        this.#header()
        tokens.expect(';')
      }
    }
    return this.#file
  }

  #header(): void {
    const tokens = this.#tokens
    const file = this.#file
    if (file.syntax === '' && (tokens.next === 'syntax' || tokens.next === 'edition')) {
      const known = tokens.take() === 'syntax' ? ['proto2', 'proto3'] : [...EDITIONS.keys()]
      tokens.expect('=')
      if (!known.includes(tokens.next.slice(1, -1))) throw tokens.expected(`"${known.join('" or "')}"`)
      file.syntax = tokens.string().toString()
    } else if (file.package === '' && tokens.accept('package')) {
      if (tokens.next === '.') throw tokens.expected('a name')
      file.package = tokens.dottedName()
    } else if (tokens.accept('import')) {
      const modifier = IMPORT_MODIFIERS.find((one) => tokens.accept(one)) ?? ''
      file.imports.push({ modifier, path: tokens.string().toString() })
    } else {
      throw tokens.expected('a declaration such as "message"')
    }
  }

  /** Reads the statements between braces. Options go to the owner. */
  #block(owner: Declaration, statement: () => void): void {
    this.#tokens.expect('{')
    while (!this.#tokens.accept('}')) if (!this.#tokens.accept(';') && !this.#option(owner)) statement()
  }

  /** Reads a message, an enum or an extend, if one comes next. */
  #definition(container: Container, place: Place): boolean {
    const tokens = this.#tokens
    const visibility = this.#visibility()
    // A field's type may be in a package that is called `message` or `enum`.
    if (/^(message|enum)$/.test(tokens.next) && tokens.peek(1)[0] === '.') return false
    if (tokens.accept('message')) {
      this.#message(tokens.identifier(), container, place)
      container.messages.at(-1)!.visibility = visibility
    } else if (tokens.accept('enum')) {
      container.enums.push({ ...this.#enum(place), visibility })
    } else if (tokens.accept('extend')) {
      const fields: Field[] = []
      container.extends.push({ typeName: tokens.dottedName(), type: undefined, fields })
      tokens.expect('{')
      while (!tokens.accept('}')) if (!tokens.accept(';')) fields.push(this.#field(container, undefined, place))
    } else {
      return false
    }
    return true
  }

  /** In `local message = 1;`, the same words are a field's type and name. */
  #visibility(): Message['visibility'] {
    const visibility = VISIBILITIES.find((one) => one === this.#tokens.next)
    if (visibility === undefined) return undefined
    const [kind, name] = this.#tokens.peek(2)
    if ((kind !== 'message' && kind !== 'enum') || name === '=') return undefined
    this.#tokens.take()
    return visibility
  }

  #message(name: string, container: Container, outer: Place): void {
    const tokens = this.#tokens
    const place = outer.at(name)
    const message = this.#newMessage(name, container, place)
    this.#block(message, () => {
      if (this.#definition(message, place) || this.#reserved(message, MAX_FIELD_NUMBER)) return
      if (tokens.accept('oneof')) {
        const oneof = { name: tokens.identifier(), options: [] }
        message.oneofs.push(oneof)
        this.#block(oneof, () => message.fields.push(this.#field(message, oneof, place)))
      } else if (tokens.accept('extensions')) {
        const ranges = this.#list(() => this.#range(MAX_FIELD_NUMBER))
        const start = tokens.position
        const options = this.#shortOptions(place)
        // Each range gets the options, so their cost counts for each.
        place.spend((ranges.length - 1) * (tokens.position - start))
        for (const range of ranges) message.extensionRanges.push({ ...range, options })
        tokens.expect(';')
      } else {
        message.fields.push(this.#field(message, undefined, place))
      }
    })
  }

  #newMessage(name: string, container: Container, place: Place): Message {
    place.spend(STEPS_PER_TYPE)
    const message = newMessage(name, this.#file)
    container.messages.push(message)
    return message
  }

  #field(container: Container, oneof: Declaration | undefined, place: Place): Field {
    const tokens = this.#tokens
    const label = LABELS.find((one) => tokens.accept(one)) ?? ''
    if (label !== '' && oneof !== undefined) throw tokens.error(`a field of a oneof cannot be ${label}`)
    const typeName = tokens.dottedName()
    if (typeName === 'map' && tokens.accept('<')) {
      if (label !== '' || oneof !== undefined) throw tokens.error('a map cannot have a label or be in a oneof')
      return this.#map(container, place)
    }
    const { name, number, options } = this.#numbered(place)
    if (typeName === 'group' && tokens.next === '{') {
      this.#message(name, container, place)
      return newField(name.toLowerCase(), number, name, { label, oneof, options, shorthand: 'group' })
    }
    tokens.expect(';')
    return newField(name, number, typeName, { label, oneof, options })
  }

  #map(container: Container, place: Place): Field {
    const tokens = this.#tokens
    const key = newField('key', 1, tokens.dottedName())
    tokens.expect(',')
    const value = newField('value', 2, tokens.dottedName())
    tokens.expect('>')
    const { name, number, options } = this.#numbered(place)
    tokens.expect(';')
    const entry = this.#newMessage(mapEntryName(name), container, place)
    entry.isMapEntry = true
    entry.fields.push(key, value)
    return newField(name, number, entry.name, { label: 'repeated', options, shorthand: 'map' })
  }

  /** `name = number [options]` */
  #numbered(place: Place): Declaration & { readonly number: number } {
    const name = this.#tokens.identifier()
    this.#tokens.expect('=')
    return { name, number: this.#tokens.int32(), options: this.#shortOptions(place) }
  }

  #enum(place: Place): Enum {
    place.spend(STEPS_PER_TYPE)
    const result = newEnum(this.#tokens.identifier())
    this.#block(result, () => {
      if (this.#reserved(result, MAX_ENUM_NUMBER)) return
      result.values.push(this.#numbered(place))
      this.#tokens.expect(';')
    })
    return result
  }

  #reserved(type: Message | Enum, max: number): boolean {
    const tokens = this.#tokens
    if (!tokens.accept('reserved')) return false
    this.#list(() => {
      if (tokens.isAtString) type.reservedNames.push(tokens.string().toString())
      else if (/^[-\d]/.test(tokens.next)) type.reservedRanges.push(this.#range(max))
      else type.reservedNames.push(tokens.identifier())
    })
    tokens.expect(';')
    return true
  }

  #range(max: number): Range {
    const tokens = this.#tokens
    const first = tokens.int32()
    const last = !tokens.accept('to') ? first : tokens.accept('max') ? max : tokens.int32()
    // The extensions of a message set go beyond the numbers of fields. A descriptor stores the end plus one.
    if (last < first || last > Math.max(max, MAX_ENUM_NUMBER - 1))
      throw tokens.error(`${first} to ${last} is not a valid range`)
    return { first, last }
  }

  #service(place: Place): Service {
    const tokens = this.#tokens
    const service: Service = { name: tokens.identifier(), options: [], methods: [] }
    this.#block(service, () => {
      place.spend(STEPS_PER_TYPE)
      tokens.expect('rpc')
      const name = tokens.identifier()
      const input = this.#methodPart()
      tokens.expect('returns')
      const method = { name, input, output: this.#methodPart(), options: [] }
      service.methods.push(method)
      if (!tokens.accept(';')) this.#block(method, () => tokens.expect('option'))
    })
    return service
  }

  #methodPart(): MethodPart {
    this.#tokens.expect('(')
    const part = { isStream: this.#tokens.accept('stream'), typeName: this.#tokens.dottedName(), type: undefined }
    this.#tokens.expect(')')
    return part
  }

  /** Reads an option statement, if one comes next. */
  #option(owner: Declaration): boolean {
    if (!this.#tokens.accept('option')) return false
    owner.options.push(this.#assignment(this.#root))
    this.#tokens.expect(';')
    return true
  }

  #shortOptions(place: Place): Option[] {
    if (!this.#tokens.accept('[')) return []
    const options = this.#list(() => this.#assignment(place))
    this.#tokens.expect(']')
    return options
  }

  #assignment(place: Place): Option {
    const tokens = this.#tokens
    const parts: string[] = []
    do parts.push(tokens.next === '(' ? this.#enclosedName(')') : tokens.identifier())
    while (tokens.accept('.'))
    tokens.expect('=')
    return { name: parts.join('.'), value: this.#value(place) }
  }

  #enclosedName(end: string): string {
    let name = this.#tokens.take() + this.#tokens.dottedName()
    if (end === ']' && this.#tokens.accept('/')) name += `/${this.#tokens.dottedName()}`
    this.#tokens.expect(end)
    return name + end
  }

  /** A value in Protobuf's text format. */
  #value(place: Place): OptionValue {
    const tokens = this.#tokens
    if (tokens.isAtString) return tokens.string()
    if (tokens.accept('[')) {
      const items: OptionValue[] = []
      while (!tokens.accept(']')) {
        items.push(this.#value(place.at()))
        if (tokens.next !== ']') tokens.expect(',')
      }
      return items
    }
    const end = tokens.accept('{') ? '}' : tokens.accept('<') ? '>' : undefined
    if (end !== undefined) {
      const entries: Option[] = []
      while (!tokens.accept(end)) {
        const name = tokens.next === '[' ? this.#enclosedName(']') : tokens.dottedName()
        tokens.accept(':')
        entries.push({ name, value: this.#value(place.at()) })
        if (!tokens.accept(',')) tokens.accept(';')
      }
      return { entries }
    }
    const sign = tokens.accept('-') ? '-' : ''
    if (sign === '') tokens.accept('+')
    if (!/^\.?\w/.test(tokens.next)) throw tokens.expected('a value')
    return sign + (isIdentifier(tokens.next) ? tokens.dottedName() : tokens.take())
  }

  #list<Item>(item: () => Item): Item[] {
    const items = [item()]
    while (this.#tokens.accept(',')) items.push(item())
    return items
  }
}
