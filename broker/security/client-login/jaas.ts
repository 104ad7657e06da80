// The JAAS entries in a Kafka client's properties. librdkafka's properties for a login count as one entry.

import { LoginError } from '../../../client/connection/login-error.ts'
import { splitList } from '../../config/config-row.ts'
import { type JaasEntry, JaasError, parseJaasProperty } from '../sasl/jaas.ts'
import type { ClientProperties } from './properties.ts'

export interface Jaas {
  /** Where the user has written the entries; for messages. */
  readonly source: string
  readonly entries: readonly JaasEntry[]
}

/** null if no login is configured. Throws LoginError. */
export function clientJaas(file: ClientProperties): Jaas | null {
  const text = file.get('sasl.jaas.config')
  if (!text) return ofLibrdkafka(file)
  const source = `${file.path}: sasl.jaas.config`
  try {
    return { source, entries: parseJaasProperty(text) }
  } catch (error) {
    throw error instanceof JaasError ? new LoginError(`${source} cannot be read: ${error.message}`) : error
  }
}

function ofLibrdkafka(file: ClientProperties): Jaas | null {
  const options = new Map<string, string>()
  for (const name of ['username', 'password']) {
    const value = file.get(`sasl.${name}`)
    if (value) options.set(name, value)
  }
  for (const extension of splitList(file.get('sasl.oauthbearer.extensions') ?? '')) {
    const [name, ...value] = extension.split('=')
    options.set(`extension_${name}`, value.join('='))
  }
  return options.size === 0 ? null : { source: `${file.path}`, entries: [{ module: '', options }] }
}
