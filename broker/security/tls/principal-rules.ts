// ssl.principal.mapping.rules: from the subject of a client's certificate to its user name. The first rule that matches
// the whole subject applies. Source: SslPrincipalMapper.
//
//   RULE:^CN=(.*?),OU=Services.*$/$1/L, DEFAULT         RULE:pattern/replacement/ and L or U for the letter case
//
// Patterns run on RE2, whose time is linear, because a client chooses its subject.

import { createRequire } from 'node:module'
import type { Matcher, RE2JS } from 're2js'
import { TlsConfigError } from './settings.ts'

/** The user name; null if no rule matches. */
export type PrincipalRules = (subject: string) => string | null

const PART = String.raw`((?:\\.|[^\\/])*)`
const RULE = String.raw`[\s,]*(?:DEFAULT|RULE:${PART}/${PART}/([LU]?))\s*(?:,[\s,]*|$)`
/** Java reads `[a-z&&[^b]]` and `[a[b]]` as operations on sets, RE2 as literal characters. */
const SET_OPERATION = /\[[^\]]*(\[|&&)/
/** An escaped character, a numbered group, a named group, or a `$` that is neither. */
const SUBSTITUTION = /\\(.)|\$(\d+)|\$\{(\w+)\}|\$/gs

/** Unlike Kafka, which skips a malformed rule, this throws TlsConfigError. `key` is for its message. */
export function parsePrincipalRules(key: string, text: string): PrincipalRules {
  const rules: PrincipalRules[] = []
  const next = new RegExp(RULE, 'y')
  while (next.lastIndex < text.length) {
    const rest = text.slice(next.lastIndex)
    const match = next.exec(text)
    if (match === null) throw new TlsConfigError(`${key}: '${rest}' is neither DEFAULT nor RULE:pattern/replacement/`)
    const [, pattern, replacement = '', letterCase = ''] = match
    rules.push(pattern === undefined ? (subject) => subject : ruleOf(key, pattern, replacement, letterCase))
  }
  return (subject) => rules.reduce<string | null>((name, rule) => name ?? rule(subject), null)
}

function compile(key: string, pattern: string): RE2JS {
  const engine: typeof RE2JS = createRequire(import.meta.url)('re2js').RE2JS
  const refuse = (reason: string) => new TlsConfigError(`${key}: the pattern ${pattern} is not supported: ${reason}`)
  if (SET_OPERATION.test(pattern.replace(/\\./gs, '_'))) throw refuse('character classes are nested or intersected')
  try {
    return engine.compile(pattern)
  } catch (error) {
    throw error instanceof Error ? refuse(error.message) : error
  }
}

function ruleOf(key: string, pattern: string, replacement: string, letterCase: string): PrincipalRules {
  const compiled = compile(key, pattern)
  for (const [whole, , , name] of replacement.matchAll(SUBSTITUTION)) {
    if (whole === '$' || (name !== undefined && !Object.hasOwn(compiled.namedGroups(), name))) {
      throw new TlsConfigError(`${key}: ${whole} in the replacement ${replacement} names no group`)
    }
  }
  return (subject) => {
    if (!compiled.matcher(subject).matches()) return null
    const name = replaceAll(compiled.matcher(subject), subject, replacement)
    if (letterCase === '') return name
    return letterCase === 'L' ? name.toLowerCase() : name.toUpperCase()
  }
}

/** Like Java's String.replaceAll, whose matches may be shorter than the whole subject. */
function replaceAll(matcher: Matcher, subject: string, replacement: string): string {
  let result = ''
  let end = 0
  while (matcher.find()) {
    result += subject.slice(end, matcher.start()) + substitute(matcher, replacement)
    end = matcher.end()
  }
  return result + subject.slice(end)
}

function substitute(matcher: Matcher, replacement: string): string {
  return replacement.replace(SUBSTITUTION, (whole, literal?: string, digits?: string, name?: string) => {
    if (digits === undefined) return literal ?? matcher.group(name) ?? ''
    // The longest run of digits that numbers a group. If there is none, the text stays as it is.
    let length = digits.length
    while (length > 0 && Number(digits.slice(0, length)) > matcher.groupCount()) length--
    return length === 0 ? whole : (matcher.group(Number(digits.slice(0, length))) ?? '') + digits.slice(length)
  })
}
