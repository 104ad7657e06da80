// Fills the placeholders of a property again while the broker runs, so that keys and certificates follow their files:
//
//   ssl.keystore.key=${dir:/etc/tls:tls.key}

import { statSync } from 'node:fs'
import { type Properties, printable } from '../broker/config/properties.ts'
import type { Host, Logger } from '../host/host.ts'
import { UsageError } from './arguments.ts'
import type { Environment } from './environment.ts'
import { fillPlaceholders, providerValue } from './providers.ts'

export interface ResolvedProperties {
  readonly properties: Properties
  /** The same properties with their placeholders. */
  readonly unresolved: Properties
}

/** A placeholder whose file cannot be read keeps its last value, with one error in the log. */
export function renewedValues(
  { properties, unresolved }: ResolvedProperties,
  environment: Environment,
  logger: Logger,
): NonNullable<Host['resolveAgain']> {
  const lastValues = new Map<string, string>()
  const lastErrors = new Map<string, string>()
  return (name, value) => {
    const text = unresolved[name]
    if (text === undefined || properties[name]?.trim() !== value) return value
    try {
      let hasPipe = false
      const filled = fillPlaceholders(text, (placeholder) => {
        hasPipe ||= isPipe(placeholder.path)
        return hasPipe ? '' : providerValue(placeholder, unresolved, environment)
      })
      if (!hasPipe) lastValues.set(name, filled.trim())
      lastErrors.delete(name)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      const reason = printable(error.message)
      if (lastErrors.get(name) !== reason) logger.error(`the renewal of ${name} failed; its value stays`, { reason })
      lastErrors.set(name, reason)
    }
    return lastValues.get(name) ?? value
  }
}

/** Reading a pipe or a terminal again would block the broker. */
function isPipe(path: string): boolean {
  try {
    const stats = statSync(path)
    return !stats.isFile() && !stats.isDirectory()
  } catch {
    // The provider fails in the same way, and tells why.
    return false
  }
}
