// The config and the mode of a subject, of a context, and of the default context (the subject null).

import { contextOf, GLOBAL_CONTEXT, withoutContext } from '../../schemas/contexts.ts'
import type { Members } from '../../schemas/contracts.ts'
import { CONTRACT_CONFIGS, configIn, LEVELS, MODES } from '../../schemas/registry-settings.ts'
import { type SettingKind, settingRecord } from '../../schemas/topic-records.ts'
import { notPermitted, RegistryError, unknownSubject } from './errors.ts'
import { type RegistryState, tombstonesOf } from './state.ts'
import type { Planned } from './store.ts'

export type Level = (typeof LEVELS)[number]
export type Mode = (typeof MODES)[number]

/** Where settings come from, the nearest first. */
const scopesOf = (subject: string | null) => [subject, contextOf(subject ?? '') || null, GLOBAL_CONTEXT]

export const isSubject = (scope: string | null): scope is string => withoutContext(scope ?? '') !== ''

export function parseLevel(text: string): Level {
  const level = LEVELS.find((one) => one === text.toUpperCase())
  if (level !== undefined) return level
  const valid = 'none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive'
  throw new RegistryError('invalid-level', `Invalid compatibility level. Valid values are ${valid}`)
}

export function parseMode(text: string): Mode {
  const mode = MODES.find((one) => one === text.toUpperCase())
  if (mode !== undefined) return mode
  throw new RegistryError('invalid-mode', `Invalid mode. Valid values are ${MODES.join(', ')}`)
}

/** The config that was set at this level. */
export function ownConfig(state: RegistryState, subject: string | null): Members | undefined {
  const members = state.setting('CONFIG', subject)?.members
  return members && configIn(members)
}

/** The config that is in force: each member comes from the nearest level that sets it. */
export function configOf(state: RegistryState, subject: string | null): Members & { compatibilityLevel: Level } {
  const configs = scopesOf(subject).map((scope) => ownConfig(state, scope))
  const nearest = configs.find((one) => one !== undefined)
  const members = Object.assign({}, ...configs.toReversed(), { alias: configs[0]?.['alias'] })
  for (const name of CONTRACT_CONFIGS) members[name] = nearest?.[name]
  return { ...members, compatibilityLevel: LEVELS.find((one) => one === members['compatibilityLevel']) ?? 'BACKWARD' }
}

/** A mode that only another registry knows permits no changes here. */
export function ownMode(state: RegistryState, subject: string | null): Mode | undefined {
  const members = state.setting('MODE', subject)?.members
  return members && (MODES.find((mode) => mode === members['mode']) ?? 'READONLY')
}

export function modeOf(state: RegistryState, subject: string | null): Mode {
  const modes = scopesOf(subject).map((scope) => ownMode(state, scope))
  if ([...modes, ownMode(state, null)].includes('READONLY_OVERRIDE')) return 'READONLY_OVERRIDE'
  return modes.find((mode) => mode !== undefined) ?? 'READWRITE'
}

export function checkWritable(state: RegistryState, subject: string | null): void {
  if (!modeOf(state, subject).startsWith('READONLY')) return
  const set = scopesOf(subject)
    .map((scope) => state.setting('MODE', scope)?.members['mode'])
    .find(Boolean)
  const isForeign = typeof set === 'string' && !MODES.some((mode) => mode === set)
  const reason = isForeign ? `, because the mode ${set} is not supported` : ''
  throw notPermitted(`${subject === null ? 'The registry' : `Subject ${subject}`} is in read-only mode${reason}`)
}

export function planConfig(state: RegistryState, subject: string | null, change: Members): Planned<void> {
  checkWritable(state, subject)
  return planSetting(state, 'CONFIG', subject, change)
}

export function planMode(state: RegistryState, subject: string | null, mode: Mode, isForced: boolean): Planned<void> {
  const isInUse = (name: string) => state.versionsOf(name).length > 0
  if (mode === 'IMPORT' && !isForced && modeOf(state, subject) !== 'IMPORT') {
    const subjects = state.subjects().filter((name) => scopesOf(name).includes(subject))
    if (subjects.some(isInUse)) throw notPermitted('Cannot import since found existing subjects')
  }
  return planSetting(state, 'MODE', subject, { mode })
}

function planSetting(state: RegistryState, kind: SettingKind, subject: string | null, change: Members): Planned<void> {
  const members = state.setting(kind, subject)?.members
  const isChanged = Object.entries(change).some(
    ([name, value]) => JSON.stringify(members?.[name]) !== JSON.stringify(value),
  )
  return { records: isChanged ? [settingRecord(kind, subject, { ...members, ...change })] : [], result: undefined }
}

/** The result is what was set before. */
export function planRemoval(state: RegistryState, kind: SettingKind, subject: string | null): Planned<Members> {
  const entry = state.setting(kind, subject)
  if (entry === undefined && subject !== null) {
    throw unknownSubject(subject)
  }
  if (kind === 'MODE') return { records: tombstonesOf(entry), result: { mode: ownMode(state, subject) ?? 'READWRITE' } }
  checkWritable(state, subject)
  return { records: tombstonesOf(entry), result: ownConfig(state, subject) ?? configOf(state, null) }
}
