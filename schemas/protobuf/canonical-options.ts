// One notation for options that mean the same: `(a).b = 0x1` is `(pkg.a) = { b: 1 }`, and a list is a repeated entry.

import type { Place } from '../place.ts'
import { SchemaError } from '../schema.ts'
import { optionsType } from './built-in.ts'
import { lookUp } from './linker.ts'
import {
  allMessages,
  camelCase,
  enumOf,
  type Field,
  jsonNameOf,
  type Message,
  mapEntryOf,
  messageOf,
  type Option,
  type OptionValue,
  type ProtoFile,
} from './model.ts'
import { constantOf, constantText, isAggregate, NAME_PART } from './options.ts'
import { traitsOf } from './wire.ts'

/** Maps each list of options in the file to its canonical form. */
export function canonicalOptions(file: ProtoFile, root: Place): Map<readonly Option[], Option[]> {
  const lists = new Map<readonly Option[], Option[]>()

  /** `type` is undefined within an option that no imported file declares. */
  function entriesOf(type: Message | undefined, options: readonly Option[], scope: string, place: Place): Option[] {
    const written = options.flatMap(({ name: path, value }) => {
      const [first, ...rest] = path.match(NAME_PART)!
      place.spendOn(path)
      const inner = /^[([]/.test(first) ? first.slice(1, -1) : undefined
      const found = inner ? lookUp(file, inner, scope, place, (one) => one.kind === 'extension') : undefined
      const field = inner ? found?.field : (type?.byName.get(first) ?? type?.byName.get(first.toLowerCase()))
      const name = inner ? `(${found?.fullName ?? inner})` : (field?.name ?? first)
      const values: OptionValue[] =
        rest.length > 0 ? [{ entries: [{ name: rest.join('.'), value }] }] : Array.isArray(value) ? value : [value]
      return values.map((one) => ({ name, field, value: one }))
    })
    return [...Map.groupBy(written, ({ name }) => name)].flatMap(([name, occurrences]) => {
      const { field } = occurrences[0]!
      let values = occurrences.map(({ value }) => value)
      if (field !== undefined && field.label !== 'repeated') {
        values = values.every(isAggregate) ? [{ entries: values.flatMap(({ entries }) => entries) }] : values.slice(-1)
      }
      values = values.map((value) =>
        isAggregate(value)
          ? { entries: entriesOf(field && messageOf(field), value.entries, scope, place.at(name)) }
          : constant(field, value, place),
      )
      if (field !== undefined && mapEntryOf(field)) values.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
      // Encoders leave out the zero of a field without presence.
      const isSingle = type !== undefined && field?.name === name && field.label !== 'repeated'
      if (isSingle && !traitsOf(field, type, place).hasPresence && isZero(field, values[0]!)) return []
      return values.map((value) => ({ name, value }))
    })
  }

  function add(kind: string, owners: readonly { readonly options: readonly Option[] }[], scope: string): void {
    const type = optionsType(`google.protobuf.${kind}Options`)
    for (const { options } of owners) if (options.length > 0) lists.set(options, entriesOf(type, options, scope, root))
  }

  function addFields(fields: readonly Field[], scope: string): void {
    add('Field', fields, scope)
    for (const field of fields) {
      const options = (lists.get(field.options) ?? [])
        .filter(({ name }) => name !== 'json_name' || jsonNameOf(field) !== camelCase(field.name))
        .map(({ name, value }) => ({ name, value: name === 'default' ? constant(field, value, root) : value }))
      lists.set(field.options, options)
    }
  }

  add('File', [file], file.package)
  add('Service', file.services, file.package)
  for (const { methods } of file.services) add('Method', methods, file.package)
  for (const owner of [file, ...allMessages(file)]) {
    const scope = 'fields' in owner ? owner.fullName : file.package
    add('Enum', owner.enums, scope)
    for (const { values } of owner.enums) add('EnumValue', values, scope)
    for (const { fields } of owner.extends) addFields(fields, scope)
    if (!('fields' in owner)) continue
    add('Message', [owner], scope)
    add('Oneof', owner.oneofs, scope)
    add('ExtensionRange', owner.extensionRanges, scope)
    addFields(owner.fields, scope)
  }
  return lists
}

/** A stored schema may have a value that does not fit its field, which then counts as it was written. */
function constant(field: Field | undefined, value: OptionValue, place: Place): OptionValue {
  try {
    return field === undefined ? value : constantText(field, constantOf(field, value, place), place)
  } catch (error) {
    if (error instanceof SchemaError && error.reason !== 'limit') return value
    throw error
  }
}

const keyOf = (entry: OptionValue): string =>
  String((isAggregate(entry) && entry.entries.find(({ name }) => name === 'key')?.value) || '')

const isZero = (field: Field, value: OptionValue): boolean =>
  Buffer.isBuffer(value) ? value.length === 0 : ['0', 'false', enumOf(field)?.names.get(0)].includes(String(value))
