// Merges the sources of settings. The first that has a setting counts:
//
//   options  >  the profile of --profile  >  MILENA_* variables  >  the profile of MILENA_PROFILE, or the current one
//
// The current profile is left out when another address is given, so that its credentials go to its own cluster only.

import { UsageError } from '../arguments.ts'
import { profileNamed, readProfiles } from './profile-file.ts'
import { checkSetting, isSettingName, type Settings, settingNames, settingRows, variableOf } from './settings.ts'

/** The options that every client command takes, as commander names them. */
export interface CommonOptions {
  readonly bootstrap?: string
  readonly service?: string
  readonly commandConfig?: string
  readonly profile?: string
  readonly X?: readonly string[]
  readonly json?: boolean
}

/** Throws UsageError. */
export async function resolveSettings(options: CommonOptions, warn: (text: string) => void): Promise<Settings> {
  const given = settingsOfOptions(options)
  const variables = settingsOfVariables()
  const profiles = await readProfiles(warn)
  if (options.profile !== undefined) return { ...variables, ...profileNamed(profiles, options.profile), ...given }
  const overrides = { ...variables, ...given }
  const named = process.env['MILENA_PROFILE']
  if (named) return { ...profileNamed(profiles, named), ...overrides }
  const current = profiles.current === null ? {} : profileNamed(profiles, profiles.current)
  const isElsewhere = (['bootstrap', 'service', 'command-config'] as const).some(
    (name) => overrides[name] !== undefined && overrides[name] !== current[name],
  )
  return isElsewhere ? overrides : { ...current, ...overrides }
}

/** Throws UsageError. */
export function settingsOfOptions({ bootstrap, service, commandConfig, X = [] }: CommonOptions): Settings {
  const settings: Settings = {}
  for (const pair of X) {
    const [, name = '', value = ''] = /^([^=]*)=(.*)$/s.exec(pair) ?? []
    if (!isSettingName(name)) {
      const others = name.includes('.') ? "; Kafka's properties belong in the file of --command-config" : ''
      throw new UsageError(`-X takes NAME=VALUE, where NAME is one of ${settingNames.join(', ')}${others}`)
    }
    if (settingRows[name].kind === 'secret') {
      throw new UsageError(
        `other users can see a ${name} on the command line; set ${variableOf(name)} or use a profile`,
      )
    }
    settings[name] = checkSetting(name, value, `-X ${name}`)
  }
  const own = [
    ['bootstrap', bootstrap],
    ['service', service],
    ['command-config', commandConfig],
  ] as const
  for (const [name, value] of own) if (value !== undefined) settings[name] = checkSetting(name, value, `--${name}`)
  return settings
}

function settingsOfVariables(): Settings {
  const settings: Settings = {}
  for (const name of settingNames) {
    const value = process.env[variableOf(name)]
    if (value) settings[name] = checkSetting(name, value, variableOf(name))
  }
  return settings
}
