// Merges the sources of settings. The first that has a setting counts:
//
//   options  >  the profile of --profile  >  MILENA_* variables  >  the profile of MILENA_PROFILE, or the current one
//
// Credentials go to their own cluster only. So the variables are left out if they name another address than the profile
// of --profile, and the last source is left out if an earlier one names another address. Likewise, a source that
// is overridden by one with another schema registry loses its login for the registry.

import { variable } from '../../jobs/variables.ts'
import { UsageError } from '../arguments.ts'
import { profileNamed, readProfiles } from './profile-file.ts'
import { checkSetting, isSettingName, type Settings, settingNames, settingRows, variableOf } from './settings.ts'

/** The options that every client command takes, as commander names them. */
export interface CommonOptions {
  readonly bootstrap?: string
  readonly service?: string
  readonly registry?: string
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
  if (options.profile !== undefined) {
    const chosen = profileNamed(profiles, options.profile)
    const isMixUp = hasAddress(chosen) && isElsewhere(variables, chosen)
    return merged(merged(isMixUp ? {} : variables, chosen), given)
  }
  const overrides = merged(variables, given)
  const named = process.env['MILENA_PROFILE']
  const name = named || profiles.current
  const profile = name === null ? {} : profileNamed(profiles, name)
  // A profile of credentials alone is for any address, provided that it was asked for.
  const isPortable = Boolean(named) && !hasAddress(profile)
  return isElsewhere(overrides, profile) && !isPortable ? overrides : merged(profile, overrides)
}

function merged(base: Settings, overrides: Settings): Settings {
  const { 'registry-user': _user, 'registry-password': _password, 'registry-token': _token, ...withoutLogin } = base
  const isOtherRegistry = base.registry !== undefined && (overrides.registry ?? base.registry) !== base.registry
  return { ...(isOtherRegistry ? withoutLogin : base), ...overrides }
}

const ADDRESSES = ['bootstrap', 'service', 'command-config'] as const

const hasAddress = (settings: Settings): boolean => ADDRESSES.some((name) => settings[name] !== undefined)

/** Whether the settings name an address that the profile does not have. */
const isElsewhere = (settings: Settings, profile: Settings): boolean =>
  ADDRESSES.some((name) => settings[name] !== undefined && settings[name] !== profile[name])

/** Throws UsageError. */
export function settingsOfOptions({ bootstrap, service, registry, commandConfig, X = [] }: CommonOptions): Settings {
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
    ['registry', registry],
    ['command-config', commandConfig],
  ] as const
  for (const [name, value] of own) if (value !== undefined) settings[name] = checkSetting(name, value, `--${name}`)
  return settings
}

function settingsOfVariables(): Settings {
  const settings: Settings = {}
  for (const name of settingNames) {
    // A password may begin or end with a space.
    const value = name.endsWith('password') ? process.env[variableOf(name)] : variable(variableOf(name))
    if (value) settings[name] = checkSetting(name, value, variableOf(name))
  }
  return settings
}
