// Whether one JSON Schema accepts every value of another. Each rule of the reader must follow from the writer's rules,
// and a rule that cannot be shown to follow is a problem. The writer is a list of schemas that all hold at once: a
// schema, those of its `allOf` and `$ref`, and the alternatives of `anyOf` and `oneOf` that are being tried.

import { compareNumbers, isMultiple } from '../decimal.ts'
import { describe, JsonNumber } from '../json.ts'
import { MAX_PROBLEMS } from '../limits.ts'
import { Place, quote } from '../place.ts'
import { boundText, COUNT_KEYWORDS, COUNTS, type Rules, typeNames, VALUE_TYPES, type ValueType } from './rules.ts'
import { Validator, type Violation } from './validator.ts'

type Writer = readonly Rules[]

const ANYTHING: Rules = {}
const ONLY = new Map(VALUE_TYPES.map((type): [ValueType, Rules] => [type, { types: new Set([type]) }]))
const STEPS_PER_COMPARISON = 20

export function jsonSchemaProblems(reader: Rules, writer: Rules): string[] {
  const problems = new Comparison(true).compare(reader, [writer], Place.start('invalid-schema'))
  return [...new Set(problems.map(({ place, what }) => place.say(what)))]
}

class Comparison {
  readonly #validator = new Validator()
  readonly #ids = new Map<Rules, number>()
  /** A pair that is still being compared counts as compatible, which ends the walk through recursive schemas. */
  readonly #results = new Map<string, readonly Violation[]>()
  /** The pairs found compatible, in order. They may rest on a pair that was still open, and are dropped if it fails. */
  readonly #assumed: string[] = []
  /** A reader fills in the default of a required property. Within `not` and `if`, a default changes nothing. */
  readonly #usesDefaults: boolean
  readonly #withoutDefaults: Comparison

  constructor(usesDefaults: boolean) {
    this.#usesDefaults = usesDefaults
    this.#withoutDefaults = usesDefaults ? new Comparison(false) : this
  }

  compare(reader: Rules, parts: Writer, outer: Place): readonly Violation[] {
    const place = outer.at()
    // A lone `$ref` stands for its target, so that a recursive schema meets the same pair again.
    const isReference = parts.length === 1 && Object.keys(parts[0]!).join() === 'allOf'
    const writer = flatten(isReference ? parts[0]!.allOf! : parts, place)
    place.spend(STEPS_PER_COMPARISON + 10 * writer.length)
    const key = [reader, ...writer].map((rules) => this.#idOf(rules)).join()
    const known = this.#results.get(key)
    if (known !== undefined) return known
    const start = this.#assumed.push(key) - 1
    this.#results.set(key, [])
    const problems = this.#compareAnew(reader, writer, place).slice(0, MAX_PROBLEMS)
    if (problems.length > 0) {
      for (const assumed of this.#assumed.splice(start)) this.#results.delete(assumed)
      this.#results.set(key, problems)
    }
    return problems
  }

  #idOf(rules: Rules): number {
    if (!this.#ids.has(rules)) this.#ids.set(rules, this.#ids.size)
    return this.#ids.get(rules)!
  }

  #covers(reader: Rules, writer: Writer, place: Place): boolean {
    return this.compare(reader, writer, place).length === 0
  }

  #compareAnew(reader: Rules, writer: Writer, place: Place): Violation[] {
    const types = typesOf(writer)
    if (types.length === 0) return []
    const values = writer.find((rules) => rules.values !== undefined)?.values
    if (values !== undefined) {
      return [...values.values()]
        .filter((value) => this.#validator.check(reader, value, place) !== undefined)
        .filter((value) => writer.every((rules) => this.#validator.check(rules, value, place) === undefined))
        .map((value) => ({ place, what: `the reader does not accept the writer's value ${describe(value)}` }))
    }
    const problems = [
      ...this.#ownProblems(reader, writer, types, place).map((what) => ({ place, what })),
      ...(types.includes('object') ? this.#compareObjects(reader, writer, place) : []),
      ...(types.includes('array') ? this.#compareArrays(reader, writer, place) : []),
      ...(reader.allOf ?? []).flatMap((one) => this.compare(one, writer, place)),
      ...choicesOf([reader]).flatMap((branches) => this.#compareChoice(branches, writer, types, place)),
    ]
    if (problems.length === 0) return problems
    // The writer's alternatives may say more than its common rules.
    const taken = new Set(writer)
    const open = choicesOf(writer).find((branches) => {
      place.spend(branches.length)
      return !branches.some((branch) => taken.has(branch))
    })
    return open?.flatMap((branch) => this.compare(reader, [...writer, branch], place)) ?? problems
  }

  #ownProblems(reader: Rules, writer: Writer, types: readonly ValueType[], place: Place): string[] {
    const problems: string[] = []
    const need = (what: string, follows: (rules: Rules) => boolean | undefined) => {
      if (!writer.some(follows)) problems.push(`the reader needs ${what}, and the writer does not ensure that`)
    }
    const refused = types.filter((type) => reader.types?.has(type) === false)
    if (refused.length > 0) return [`the reader does not accept the writer's ${typeNames(refused)} (TYPE_CHANGED)`]
    const { values, unresolved, multipleOf, pattern, not, contains, propertyNames } = reader
    if (values !== undefined) need('one of a list of values', () => false)
    if (unresolved !== undefined) need(`the $ref ${quote(unresolved)}`, (rules) => rules.unresolved === unresolved)
    if (types.includes('integer') || types.includes('fraction')) {
      for (const bound of reader.bounds ?? []) {
        need(boundText(bound), (rules) =>
          rules.bounds?.some(({ direction, value, isExclusive }) => {
            const margin = compareNumbers(value, bound.value, place) * direction
            return (
              direction === bound.direction && (margin > 0 || (margin === 0 && (isExclusive || !bound.isExclusive)))
            )
          }),
        )
      }
      if (
        multipleOf !== undefined &&
        (types.includes('fraction') || !isMultiple(new JsonNumber(1), multipleOf, place))
      ) {
        need(
          `a multiple of ${describe(multipleOf)}`,
          (rules) => rules.multipleOf && isMultiple(rules.multipleOf, multipleOf, place),
        )
      }
    }
    for (const keyword of COUNT_KEYWORDS) {
      const [limit, isMin] = [reader[keyword], keyword.startsWith('min')]
      if (keyword.endsWith('Contains')) continue
      if (limit === undefined || !types.includes(COUNTS[keyword]) || (isMin && limit === 0)) continue
      need(`${keyword} ${limit}`, ({ [keyword]: own }) => own !== undefined && (isMin ? own >= limit : own <= limit))
    }
    if (pattern !== undefined && types.includes('string')) {
      need(`a match of ${quote(pattern)}`, (rules) => rules.pattern === pattern)
    }
    if (reader.uniqueItems && types.includes('array')) need('unique items', (rules) => rules.uniqueItems)
    if (contains !== undefined && types.includes('array')) {
      const { minContains: min = 1, maxContains: max } = reader
      const hasEnough = ({ contains: own, minContains = 1 }: Rules) =>
        own && minContains >= min && this.#covers(contains, [own], place)
      // For a maximum, every item that the reader counts must be one that the writer counts.
      const hasFew = ({ contains: own, maxContains = Number.POSITIVE_INFINITY }: Rules) =>
        own && maxContains <= max! && this.#covers(own, [contains], place)
      if (min > 0) need(`at least ${min} items of "contains"`, hasEnough)
      if (max !== undefined) need(`at most ${max} items of "contains"`, hasFew)
    }
    if (propertyNames !== undefined && types.includes('object')) {
      const names = [ONLY.get('string')!, ...writer.flatMap((rules) => rules.propertyNames ?? [])]
      need('the names of "propertyNames"', () => this.#covers(propertyNames, names, place))
    }
    if (not !== undefined) {
      need('a value outside "not"', (rules) => rules.not && this.#withoutDefaults.#covers(rules.not, [not], place))
    }
    if (reader.if !== undefined) need('its "then" or "else"', (rules) => this.#keepsCondition(reader, rules, place))
    return problems
  }

  #keepsCondition(reader: Rules, writer: Rules, place: Place): boolean {
    if (writer.if === undefined) return false
    const exact = this.#withoutDefaults
    if (!exact.#covers(reader.if!, [writer.if], place) || !exact.#covers(writer.if, [reader.if!], place)) return false
    const pairs = [
      [reader.then, writer.then],
      [reader.else, writer.else],
    ]
    return pairs.every(([wide = ANYTHING, narrow = ANYTHING]) => this.#covers(wide, [narrow], place))
  }

  /** `oneOf` is compared like `anyOf`: its alternatives are taken not to overlap. */
  #compareChoice(branches: Writer, writer: Writer, types: readonly ValueType[], place: Place): readonly Violation[] {
    const isCovered = (parts: Writer, likely = 0) =>
      branches.some((_, index) => this.#covers(branches[(likely + index) % branches.length]!, parts, place))
    if (choicesOf(writer).some((written) => written.every((one, index) => isCovered([one], index)))) return []
    return types.flatMap((type) => {
      const narrowed = [...writer, ONLY.get(type)!]
      if (isCovered(narrowed)) return []
      // With one alternative of the right type, its problems name the field at fault.
      const likely = branches.filter((branch) => typesOf(flatten([branch], place)).includes(type))
      if (likely.length === 1) return this.compare(likely[0]!, narrowed, place)
      return [{ place, what: `none of the reader's alternatives accepts the writer's ${typeNames([type])}` }]
    })
  }

  #compareObjects(reader: Rules, writer: Writer, place: Place): Violation[] {
    const problems: (readonly Violation[])[] = []
    for (const name of reader.required ?? []) {
      place.spend(writer.length)
      if (this.#usesDefaults && reader.properties?.get(name)?.hasDefault) continue
      if (writer.some((rules) => rules.required?.has(name))) continue
      const what = 'the reader requires the property and has no default for it (REQUIRED_ATTRIBUTE_ADDED)'
      problems.push([{ place: place.at(name), what }])
    }
    for (const [name, dependent] of reader.dependencies ?? []) {
      const written = writer.flatMap((rules) => rules.dependencies ?? [])
      place.spend(written.length / 4)
      const known = written.filter(([other]) => other === name).map(([, rules]) => rules)
      problems.push(this.compare(dependent, [...writer, ...known], place))
    }
    const names = new Set([reader, ...writer].flatMap((rules) => [...(rules.properties?.keys() ?? [])]))
    for (const name of names) problems.push(this.#compareProperty(name, reader, writer, place.at(name)))

    // The properties that neither schema names. Two different patterns are taken not to overlap.
    const patterns = new Map<string, Rules[]>()
    for (const [pattern, rules] of writer.flatMap((one) => [...(one.patternProperties ?? [])])) {
      place.spend(1)
      patterns.set(pattern, [...(patterns.get(pattern) ?? []), rules])
    }
    const dropped = [...patterns].filter(([pattern]) => !reader.patternProperties?.has(pattern))
    const unnamed = [restOf(writer, place), ...dropped.map(([, rules]) => rules)]
    const compareUnnamed = (rules: Rules, key: string) =>
      unnamed.flatMap((one) => this.compare(rules, one, place.at(key)))
    for (const [pattern, rules] of reader.patternProperties ?? []) {
      const [same, key] = [patterns.get(pattern), `(properties like ${pattern})`]
      problems.push(same === undefined ? compareUnnamed(rules, key) : this.compare(rules, same, place.at(key)))
    }
    const [rest] = restOf([reader], place, false)
    if (rest !== undefined && compareUnnamed(rest, '').length > 0) {
      const what = 'the writer allows additional properties that the reader does not (ADDITIONAL_PROPERTIES_NARROWED)'
      problems.push([{ place, what }])
    }
    return problems.flat()
  }

  #compareProperty(name: string, reader: Rules, writer: Writer, place: Place): readonly Violation[] {
    const rulesFor = (all: Writer) => {
      place.spend(all.length)
      return all.flatMap((rules) => this.#validator.rulesFor(name, rules, place))
    }
    const read = rulesFor([reader])
    if (reader.unevaluatedProperties !== undefined && rulesFor(flatten([reader], place, true)).length === 0) {
      read.push(reader.unevaluatedProperties)
    }
    if (read.length === 0) return []
    const named = rulesFor(writer)
    const isUnevaluated = named.length === 0 && rulesFor(flatten(writer, place, true)).length === 0
    const written = isUnevaluated ? restOf(writer, place) : named
    const problems = read.flatMap((rules) => this.compare(rules, written, place))
    if (problems.length > 0 && written.length === 0) {
      const what = 'the reader restricts a property in which the writer allows anything'
      return [
        { place, what: `${what}, as it has no "additionalProperties": false (PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL)` },
      ]
    }
    if (problems.length > 0 && !reader.properties?.has(name) && read[0]!.types?.size === 0) {
      const what = 'the reader lacks the property and allows no others (PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL)'
      return [{ place, what }]
    }
    return problems
  }

  #compareArrays(reader: Rules, writer: Writer, place: Place): Violation[] {
    const itemAt = (index: number, rules: Rules) =>
      rules.prefixItems?.[index] ?? rules.items ?? (isPlain(rules) ? rules.unevaluatedItems : undefined) ?? []
    const length = [reader, ...writer].reduce((most, rules) => Math.max(most, rules.prefixItems?.length ?? 0), 0)
    const problems = Array.from({ length: length + 1 }, (_, index) => {
      const inner = place.at(index === length ? 'items' : index)
      const written = writer.flatMap((rules) => itemAt(index, rules))
      inner.spend(writer.length)
      return [itemAt(index, reader)].flat().flatMap((rules) => this.compare(rules, written, inner))
    }).flat()
    const rest = isPlain(reader) ? undefined : reader.unevaluatedItems
    const written = writer.flatMap((rules) => rules.unevaluatedItems ?? rules.items ?? [])
    return rest === undefined ? problems : [...problems, ...this.compare(rest, written, place.at('items'))]
  }
}

/** The schemas with all that they include. With `alternatives`, also those that hold only for some values. */
function flatten(parts: Writer, place: Place, alternatives = false): Rules[] {
  const all = new Set(parts)
  for (const rules of all) {
    const optional = alternatives ? [rules.anyOf, rules.oneOf, rules.if, rules.then, rules.else] : []
    for (const one of [rules.allOf, ...optional].flatMap((included) => included ?? [])) {
      place.spend(1)
      all.add(one)
    }
  }
  return [...all]
}

function typesOf(writer: Writer): ValueType[] {
  return VALUE_TYPES.filter((type) => writer.every((rules) => rules.types?.has(type) ?? true))
}

function choicesOf(all: Writer): Writer[] {
  return all.flatMap(({ anyOf, oneOf }) => [anyOf, oneOf].filter((branches) => branches !== undefined))
}

/** What holds for a property that no schema names. `unevaluatedProperties` does, unless an included schema takes it. */
function restOf(all: Writer, place: Place, alternatives = true): Rules[] {
  return all.flatMap((rules) => {
    if (rules.additionalProperties !== undefined) return rules.additionalProperties
    if (rules.unevaluatedProperties === undefined) return []
    const included = flatten([rules], place, alternatives).slice(1)
    return included.some((one) => one.additionalProperties ?? one.unevaluatedProperties)
      ? []
      : rules.unevaluatedProperties
  })
}

/** Whether no other schema can evaluate the items of an array. */
function isPlain(rules: Rules): boolean {
  return (rules.allOf ?? rules.anyOf ?? rules.oneOf ?? rules.if ?? rules.contains) === undefined
}
