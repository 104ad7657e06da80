// What a subject or an id in a request stands for, given aliases and contexts. It does not depend on who asks, so that
// a missing right gives an error and never another schema.

import { contextOf, subjectIn, withoutContext } from '../../schemas/contexts.ts'
import type { RegistryState } from './state.ts'

/** The subject itself, unless it is an alias. An alias of an alias is not followed. */
export function targetOf(state: RegistryState, subject: string): string {
  const alias = state.setting('CONFIG', subject)?.members['alias']
  const isAlias = typeof alias === 'string' && withoutContext(subject) !== '' && withoutContext(alias) !== ''
  return isAlias ? subjectIn(alias, contextOf(subject)) : subject
}

/** The aliases, by their targets. */
export function aliasesOf(state: RegistryState, isListed: (alias: string) => boolean): Map<string, string[]> {
  const aliases = state.scopesWith('CONFIG').filter((scope) => targetOf(state, scope) !== scope && isListed(scope))
  return Map.groupBy(aliases.sort(), (alias) => targetOf(state, alias))
}

/** Clients fetch references by subject and version, so an alias does not hide a version that a schema refers to. */
export function targetOfVersion(state: RegistryState, subject: string, version: number | 'latest'): string {
  const own = version === 'latest' ? undefined : state.version(subject, version)
  return own !== undefined && state.referrersOf(own).length > 0 ? subject : targetOf(state, subject)
}

/**
 * A consumer sends the subject of its record with the id. If that names no context, the producer may have used any, so
 * the context counts in which a subject of that name has the id. null if that is ambiguous.
 */
export function contextOfId(state: RegistryState, id: number, subject: string): string | null {
  const all = state.withId(id)
  const named = [subject, targetOf(state, subject)].find((name) => all.some((one) => one.subject === name))
  if (named !== undefined) return contextOf(named)
  const namesakes = all.filter((one) => withoutContext(one.subject) === subject)
  if (namesakes.some(({ digest }) => digest !== namesakes[0]!.digest)) return null
  return namesakes[0]?.context ?? contextOf(subject)
}
