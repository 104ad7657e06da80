// The compatibility level and the mode, of the whole registry (the subject null) and of each subject.

import { type Members, type SettingKind, settingRecord } from '../../schemas/topic-records.ts'
import { notPermitted, RegistryError, unknownSubject } from './errors.ts'
import { type RegistryState, tombstonesOf } from './state.ts'
import type { Planned } from './store.ts'

const LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export type Level = (typeof LEVELS)[number]

/** READONLY_OVERRIDE, set for the whole registry, also applies to subjects with a mode of their own. */
const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof MODES)[number]

export interface ConfigChange {
  readonly compatibilityLevel?: Level
  readonly normalize?: boolean
}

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

/** The config that was set at this level, without the members that only describe its record. */
export function ownConfig(state: RegistryState, subject: string | null): Members | undefined {
  const members = state.setting('CONFIG', subject)?.members
  if (members === undefined) return undefined
  const isShown = ([name, value]: [string, unknown]) => value !== null && !['subject', 'offset', 'ts'].includes(name)
  return Object.fromEntries(Object.entries(members).filter(isShown))
}

/** The config that is in force: the subject's members over the registry's. */
export function configOf(state: RegistryState, subject: string | null): Members & { compatibilityLevel: Level } {
  const members = { ...ownConfig(state, null), ...ownConfig(state, subject) }
  return { ...members, compatibilityLevel: LEVELS.find((one) => one === members['compatibilityLevel']) ?? 'BACKWARD' }
}

/** A mode that only another registry knows permits no changes here. */
export function ownMode(state: RegistryState, subject: string | null): Mode | undefined {
  const members = state.setting('MODE', subject)?.members
  return members && (MODES.find((mode) => mode === members['mode']) ?? 'READONLY')
}

export function modeOf(state: RegistryState, subject: string | null): Mode {
  const common = ownMode(state, null) ?? 'READWRITE'
  return common === 'READONLY_OVERRIDE' ? common : (ownMode(state, subject) ?? common)
}

export function checkWritable(state: RegistryState, subject: string | null): void {
  if (!modeOf(state, subject).startsWith('READONLY')) return
  throw notPermitted(`${subject === null ? 'The registry' : `Subject ${subject}`} is in read-only mode`)
}

export function planConfig(state: RegistryState, subject: string | null, change: ConfigChange): Planned<void> {
  checkWritable(state, subject)
  return planSetting(state, 'CONFIG', subject, { ...change })
}

export function planMode(state: RegistryState, subject: string | null, mode: Mode, isForced: boolean): Planned<void> {
  const isInUse = (name: string) => state.versionsOf(name).length > 0
  if (mode === 'IMPORT' && !isForced && modeOf(state, subject) !== 'IMPORT') {
    const subjects = subject === null ? state.subjects() : [subject]
    if (subjects.some(isInUse)) throw notPermitted('Cannot import since found existing subjects')
  }
  return planSetting(state, 'MODE', subject, { mode })
}

function planSetting(state: RegistryState, kind: SettingKind, subject: string | null, change: Members): Planned<void> {
  const members = state.setting(kind, subject)?.members
  const isChanged = Object.entries(change).some(([name, value]) => members?.[name] !== value)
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
