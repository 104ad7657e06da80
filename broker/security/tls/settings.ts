// Where the ssl.* properties of one TLS endpoint come from: a listener's configuration, or any prefix.

import { ListenerError } from '../../network/listeners.ts'

/** A mistake in the ssl.* properties or in a store. The message is one line, and holds no secret. */
export class TlsConfigError extends ListenerError {}

export interface TlsSettings {
  /** The trimmed value of a property such as `ssl.keystore.location`; undefined if it is not set. */
  get(name: string): string | undefined
  /** The key under which the property is set, or would be; for messages. */
  keyOf(name: string): string
}

export const listenerPrefix = (listener: string): string => `listener.name.${listener.toLowerCase()}.`

type Lookup = (key: string) => string | undefined

/** Reads `${prefix}ssl.…`. Of several prefixes, the first one that has a property counts. */
export function underPrefix(properties: Readonly<Record<string, string>> | Lookup, ...prefixes: string[]): TlsSettings {
  const lookUp: Lookup = typeof properties === 'function' ? properties : (key) => properties[key]
  const keyOf = (name: string) =>
    `${prefixes.find((prefix) => lookUp(`${prefix}${name}`) !== undefined) ?? prefixes.at(-1) ?? ''}${name}`
  return { get: (name) => lookUp(keyOf(name))?.trim(), keyOf }
}

/** One of `choices`, compared without regard to case. The first one is the default. */
export function choiceOf<const Choice extends string>(
  settings: TlsSettings,
  name: string,
  choices: readonly [Choice, ...Choice[]],
): Choice {
  const value = settings.get(name) ?? choices[0]
  const choice = choices.find((one) => one.toLowerCase() === value.toLowerCase())
  if (choice !== undefined) return choice
  const listed = choices.map((one) => (one === '' ? 'an empty value' : one)).join(', ')
  throw new TlsConfigError(`${settings.keyOf(name)}=${value} is not supported; use one of: ${listed}`)
}

/** Throws TlsConfigError unless the property is unset or has one of the built-in values. */
export function refusePlugIn(settings: TlsSettings, name: string, builtIn: readonly string[]): void {
  const value = settings.get(name)
  if (!value || builtIn.some((one) => one.toLowerCase() === value.toLowerCase())) return
  throw new TlsConfigError(
    `${settings.keyOf(name)}=${value} names a Java plug-in, which Milena cannot run; ` +
      'remove it once you have checked that no login or ACL depends on it',
  )
}
