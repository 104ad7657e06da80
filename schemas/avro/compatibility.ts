// Whether one Avro schema reads another's data, by the specification's "Schema Resolution". The word in brackets at the
// end of a problem is its name in Apache Avro, which people search for.

import { listOf, Place, Problems, quote, shorten } from '../place.ts'
import { type AvroType, type EnumType, follow, nameOf, type RecordType, type UnionType } from './types.ts'

/** By the writer's type, the other types that can read it. */
const PROMOTIONS: Partial<Record<AvroType['kind'], readonly AvroType['kind'][]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

export function avroProblems(readerRoot: AvroType, writerRoot: AvroType): string[] {
  const problems = new Problems()
  /** A pair of named types is compared once, which also ends the walk through recursive types. */
  const compared = new Map<AvroType, Set<AvroType>>()

  function isFirstVisit(reader: AvroType, writer: AvroType): boolean {
    const writers = compared.get(reader) ?? new Set()
    if (writers.has(writer)) return false
    compared.set(reader, writers.add(writer))
    return true
  }

  function compare(reader: AvroType, writer: AvroType, place: Place): void {
    place.spend(1)
    if (writer.kind === 'union') {
      for (const branch of writer.branches) compare(reader, follow(branch), place)
    } else if (reader.kind === 'union') {
      const branch = branchFor(reader, writer, place)
      if (branch !== undefined) compare(branch, writer, place)
      else problems.add(place, `the reader's union has no branch for ${shown(writer)} (MISSING_UNION_BRANCH)`)
    } else if (!matches(reader, writer)) {
      const rule = reader.kind === writer.kind ? 'NAME_MISMATCH' : 'TYPE_MISMATCH'
      problems.add(place, `the reader's ${shown(reader)} cannot read the writer's ${shown(writer)} (${rule})`)
    } else if ('element' in reader && 'element' in writer) {
      compare(follow(reader.element), follow(writer.element), place.at(reader.kind === 'array' ? 'items' : 'values'))
    } else if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size) {
      problems.add(place, `the reader expects ${reader.size} bytes, the writer ${writer.size} (FIXED_SIZE_MISMATCH)`)
    } else if (reader.kind === 'enum' && writer.kind === 'enum' && isFirstVisit(reader, writer)) {
      compareSymbols(reader, writer, place)
    } else if (reader.kind === 'record' && writer.kind === 'record' && isFirstVisit(reader, writer)) {
      compareFields(reader, writer, place)
    }
  }

  function compareSymbols(reader: EnumType, writer: EnumType, place: Place): void {
    if (typeof reader.attributes.get('default') === 'string') return
    place.spend(writer.symbols.length)
    const missing = writer.symbols.filter((symbol) => !reader.indexes.has(symbol))
    if (missing.length === 0) return
    problems.add(place, `the reader's enum lacks ${listOf(missing)} and has no default (MISSING_ENUM_SYMBOLS)`)
  }

  function compareFields(reader: RecordType, writer: RecordType, place: Place): void {
    for (const field of reader.fields.values()) {
      place.spend(1 + field.aliases.length)
      const name = [field.name, ...field.aliases].find((one) => writer.fields.has(one))
      if (name !== undefined) {
        compare(follow(field.type), follow(writer.fields.get(name)!.type), place.at(field.name))
      } else if (field.default === undefined) {
        const what = `the reader's field ${quote(field.name)} has no default, and the writer lacks it`
        problems.add(place.at(field.name), `${what} (READER_FIELD_MISSING_DEFAULT_VALUE)`)
      }
    }
  }

  compare(readerRoot, writerRoot, Place.start('invalid-schema'))
  return problems.sentences
}

/** Named types match by their names without the namespace, or by an alias of the reader. */
function matches(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind !== writer.kind) return PROMOTIONS[writer.kind]?.includes(reader.kind) ?? false
  if (!('name' in reader && 'name' in writer)) return true
  return reader.name === writer.name || reader.aliases.has(writer.fullName)
}

function branchFor(reader: UnionType, writer: AvroType, place: Place): AvroType | undefined {
  place.spend(reader.branches.length * (0.25 + nameOf(writer).length / 1000))
  const matching = reader.branches.map(follow).filter((branch) => matches(branch, writer))
  return matching.find((branch) => nameOf(branch) === nameOf(writer)) ?? matching[0]
}

function shown(type: AvroType): string {
  return 'fullName' in type ? `${type.kind} ${shorten(type.fullName)}` : type.kind
}
