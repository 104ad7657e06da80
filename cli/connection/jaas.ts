// The JAAS entries of a client command: from sasl.jaas.config, from librdkafka's properties, or from the section
// KafkaClient of the file that KAFKA_OPTS names. The first of these that exists counts. Source: JaasContext.

import { splitList } from '../../broker/config/config-row.ts'
import { type JaasEntry, JaasError, parseJaasFile, parseJaasProperty } from '../../broker/security/sasl/jaas.ts'
import { UsageError } from '../arguments.ts'
import { type Environment, jaasFileOf, systemProperty } from '../environment.ts'
import { decodeText, readSmallFile } from '../text-file.ts'
import type { ClientFile } from './client-file.ts'

const SECTION = 'KafkaClient'

export interface Jaas {
  /** Where the user has written the entries; for messages. */
  readonly source: string
  readonly entries: readonly JaasEntry[]
}

/** null if no login is configured. Throws UsageError. */
export function clientJaas(file: ClientFile): Jaas | null {
  const text = file.get('sasl.jaas.config')
  if (!text) return ofLibrdkafka(file) ?? ofJaasFile(file.environment)
  const source = `${file.path}: sasl.jaas.config`
  return { source, entries: parsed(source, () => parseJaasProperty(text)) }
}

function ofLibrdkafka(file: ClientFile): Jaas | null {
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

function ofJaasFile(environment: Environment): Jaas | null {
  const path = jaasFileOf(environment)
  if (!path) return null
  const source = `the JAAS file ${path} of KAFKA_OPTS`
  const sections = parsed(source, () => parseJaasFile(decodeText(path, readSmallFile(path), 'utf8')))
  const expanded = (value: string): string =>
    value.replace(/\$\{([^}]*)\}/g, (_, name: string) => {
      const property = systemProperty(environment, name)
      if (property !== undefined) return property
      throw new UsageError(`${source} refers to a Java system property that KAFKA_OPTS does not set`)
    })
  const entries = (sections.get(SECTION) ?? []).map(({ module, options }) => ({
    module,
    options: new Map(Array.from(options, ([name, value]) => [name, expanded(value)])),
  }))
  return { source: `the section ${SECTION} of ${source}`, entries }
}

function parsed<Result>(source: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    if (!(error instanceof JaasError || error instanceof UsageError)) throw error
    throw new UsageError(`${source} cannot be read: ${error.message}`)
  }
}
