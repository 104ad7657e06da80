// A client's login in the JAAS file that KAFKA_OPTS names.

import type { Jaas } from '../../broker/security/client-login/jaas.ts'
import { JaasError, parseJaasFile } from '../../broker/security/sasl/jaas.ts'
import { UsageError } from '../arguments.ts'
import { type Environment, jaasFileOf, systemProperty } from '../environment.ts'
import { decodeText, readSmallFile } from '../text-file.ts'

const SECTION = 'KafkaClient'

/** null if there is no such file. Throws UsageError. */
export function jaasOfEnvironment(environment: Environment): Jaas | null {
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
