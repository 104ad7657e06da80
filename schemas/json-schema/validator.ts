// Checks a value against a JSON Schema. The validators on npm either compile a schema to code, or round
// its numbers.

import { compareNumbers, isMultiple } from '../decimal.ts'
import { describe, type Json, JsonNumber, type JsonObject } from '../json.ts'
import { listOf, type Place, quote } from '../place.ts'
import { Patterns } from './patterns.ts'
import { boundText, keyOf, type Rules, typeNames, typeOf } from './rules.ts'

export interface Violation {
  readonly place: Place
  readonly what: string
}

/** The properties or indexes that a schema has looked at, which `unevaluatedProperties` needs to know. */
type Evaluated = Set<string | number> | undefined

export class Validator {
  readonly patterns = new Patterns()

  /** Returns the first violation. */
  check(rules: Rules, json: Json, place: Place, outer?: Evaluated): Violation | undefined {
    place.spend(2)
    if (json instanceof JsonNumber) place.spendOn(json.text)
    const what = this.#checkItself(rules, json, place)
    if (what !== undefined) return { place, what }
    const rest = json instanceof Map ? rules.unevaluatedProperties : Array.isArray(json) && rules.unevaluatedItems
    const evaluated: Evaluated = outer !== undefined || rest ? new Set() : undefined
    const violation =
      (json instanceof Map ? this.#checkObject(rules, json, place, evaluated) : undefined) ??
      (Array.isArray(json) ? this.#checkArray(rules, json, place, evaluated) : undefined) ??
      this.#checkCombined(rules, json, place, evaluated)
    if (violation !== undefined) return violation
    for (const [key, member] of rest && (json instanceof Map || Array.isArray(json)) ? json.entries() : []) {
      const found = evaluated!.has(key) ? undefined : this.check(rest || {}, member, place.at(key))
      if (found !== undefined) return found
      evaluated!.add(key)
    }
    place.spend(evaluated?.size ?? 0)
    for (const key of evaluated ?? []) outer?.add(key)
    return undefined
  }

  /** The schemas that a property's name selects. */
  rulesFor(name: string, rules: Rules, place: Place): Rules[] {
    const declared = rules.properties?.get(name)
    const found = declared === undefined ? [] : [declared]
    for (const [pattern, one] of rules.patternProperties ?? []) {
      if (this.patterns.matches(pattern, name, place)) found.push(one)
    }
    return found.length === 0 && rules.additionalProperties !== undefined ? [rules.additionalProperties] : found
  }

  #checkItself(rules: Rules, json: Json, place: Place): string | undefined {
    const expected = (what: string) => {
      place.spend(5)
      return `expected ${what}, found ${describe(json)}`
    }
    if (rules.unresolved !== undefined) return `the $ref ${quote(rules.unresolved)} is not among the references`
    if (rules.types?.size === 0) return 'the schema allows no value here'
    if (rules.types?.has(typeOf(json)) === false) return expected(typeNames(rules.types))
    if (rules.values?.has(keyOf(json, place)) === false) return expected(`one of ${listOf(rules.values.keys())}`)
    if (json instanceof JsonNumber) {
      for (const bound of rules.bounds ?? []) {
        const margin = compareNumbers(json, bound.value, place) * bound.direction
        if (margin < 0 || (margin === 0 && bound.isExclusive)) return expected(boundText(bound))
      }
      const { multipleOf } = rules
      if (multipleOf !== undefined && !isMultiple(json, multipleOf, place))
        return expected(`a multiple of ${describe(multipleOf)}`)
    }
    if (typeof json !== 'string') return undefined
    if (rules.pattern !== undefined && !this.patterns.matches(rules.pattern, json, place)) {
      return expected(`a match of ${quote(rules.pattern)}`)
    }
    if (rules.minLength === undefined && rules.maxLength === undefined) return undefined
    place.spend(json.length / 8)
    let length = 0
    for (const _ of json) length++
    return checkCount(length, rules.minLength, rules.maxLength, 'characters')
  }

  #checkObject(rules: Rules, json: JsonObject, place: Place, evaluated: Evaluated): Violation | undefined {
    const what = checkCount(json.size, rules.minProperties, rules.maxProperties, 'properties')
    if (what !== undefined) return { place, what }
    place.spend(json.size + (rules.required?.size ?? 0) + (rules.dependencies?.length ?? 0))
    for (const name of rules.required ?? []) {
      if (!json.has(name)) return { place: place.at(name), what: 'the required property is missing' }
    }
    for (const [name, member] of json) {
      const inner = place.at(name)
      const badName = rules.propertyNames && this.check(rules.propertyNames, name, inner)
      if (badName !== undefined) return { place: inner, what: `the name is not allowed: ${badName.what}` }
      for (const one of this.rulesFor(name, rules, inner)) {
        const violation = this.check(one, member, inner)
        if (violation !== undefined) return violation
        evaluated?.add(name)
      }
    }
    for (const [name, dependent] of rules.dependencies ?? []) {
      const violation = json.has(name) ? this.check(dependent, json, place.at(), evaluated) : undefined
      if (violation !== undefined) return violation
    }
    return undefined
  }

  #checkArray(rules: Rules, json: Json[], place: Place, evaluated: Evaluated): Violation | undefined {
    const what = checkCount(json.length, rules.minItems, rules.maxItems, 'items')
    if (what !== undefined) return { place, what }
    const keys = new Set<string>()
    let contained = 0
    for (const [index, item] of json.entries()) {
      const inner = place.at(index)
      const one = rules.prefixItems?.[index] ?? rules.items
      const violation = one && this.check(one, item, inner)
      if (violation !== undefined) return violation
      if (rules.uniqueItems && keys.add(keyOf(item, inner)).size <= index) {
        return { place: inner, what: 'the item appears twice' }
      }
      const isContained = rules.contains !== undefined && this.check(rules.contains, item, inner) === undefined
      if (isContained) contained++
      if (isContained || one !== undefined) evaluated?.add(index)
    }
    const wrong = rules.contains && checkCount(contained, rules.minContains, rules.maxContains, 'items of "contains"')
    return wrong === undefined ? undefined : { place, what: wrong }
  }

  #checkCombined(rules: Rules, json: Json, place: Place, evaluated: Evaluated): Violation | undefined {
    const check = (one: Rules) => this.check(one, json, place.at(), evaluated)
    const branch = rules.if && (check(rules.if) === undefined ? rules.then : rules.else)
    for (const one of [...(rules.allOf ?? []), ...(branch === undefined ? [] : [branch])]) {
      const violation = check(one)
      if (violation !== undefined) return violation
    }
    for (const keyword of ['anyOf', 'oneOf'] as const) {
      const results = rules[keyword]?.map(check)
      if (results === undefined) continue
      const count = results.filter((violation) => violation === undefined).length
      if (count > 1 && keyword === 'oneOf') return { place, what: `the value fits ${count} schemas of "oneOf"` }
      if (count > 0) continue
      // With one alternative of the value's type, as in "null or an order", its violation says the most.
      const likely = results.filter((_, index) => rules[keyword]![index]!.types?.has(typeOf(json)) ?? true)
      return likely.length === 1 ? likely[0] : { place, what: `the value fits no schema of "${keyword}"` }
    }
    const isExcluded = rules.not !== undefined && this.check(rules.not, json, place.at()) === undefined
    return isExcluded ? { place, what: 'the value fits the schema of "not"' } : undefined
  }
}

function checkCount(count: number, min: number | undefined, max: number | undefined, what: string): string | undefined {
  if (min !== undefined && count < min) return `expected at least ${min} ${what}, found ${count}`
  return max !== undefined && count > max ? `expected at most ${max} ${what}, found ${count}` : undefined
}
