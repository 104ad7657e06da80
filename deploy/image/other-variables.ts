// The variables of Kafka's images that configure Java or the image itself, and those that nothing here knows.

import { LOGGERS, levelOfName } from '../../broker/config/loggers.ts'
import { printable } from '../../broker/config/properties.ts'
import { UsageError } from '../../cli/arguments.ts'
import { JMX_VARIABLE } from '../../cli/ignored-variables.ts'
import type { Settings } from './settings.ts'

/** Variables without effect, and what to use instead. */
const IGNORED: readonly (readonly [RegExp, string])[] = [
  [/^KAFKA_(HEAP|JVM_PERFORMANCE|GC_LOG)_OPTS$/, "Milena's memory follows the container's limit"],
  [/^KAFKA_(LOG4J_OPTS|TOOLS_LOG4J_LOGLEVEL)$/, 'milena.log.levels and milena.log.format configure the log'],
  [/^KAFKA_(ENABLE_KRAFT|KRAFT_MODE|SKIP_KRAFT_STORAGE_INIT)$/, 'Milena formats an empty directory by itself'],
  [/^KAFKA_CLIENT_(LISTENER_NAME|SASL_MECHANISM)$/, "the image has none of Kafka's tools"],
  [
    /^KAFKA_(CFG_)?(SECURITY_PROTOCOL|SASL_MECHANISM)$/,
    'listener.security.protocol.map says how a listener is secured',
  ],
  [/^KAFKA_CONFLUENT_(BALANCER|LICENSE|METRICS|SUPPORT|TELEMETRY)/, "Milena has none of Confluent's additions"],
]

/** These look like security settings, but no class of Kafka reads them, so they protect nothing there either. */
const UNKNOWN_TO_KAFKA: readonly (readonly [RegExp, string])[] = [
  [/^KAFKA_(CFG_)?(SSL_ENABLED|CLIENT_SASL)_MECHANISMS$/, 'sasl.enabled.mechanisms says how clients may log in'],
  [
    /^KAFKA_(CFG_)?SASL_OAUTHBEARER_EXPECTED_SCOPE$/,
    'a token is accepted whatever its scope, so restrict its user by ACLs',
  ],
]

const SECURITY_WORD =
  /_(SSL|TLS|SASL|JAAS|KERBEROS|SECURITY|AUTH[A-Z]*|ACLS?|USERS?|USERNAME|PASSWORDS?|CREDENTIALS?|ENCRYPTION)(_|$)/
/** What Kubernetes sets for a Service with a name such as kafka-tls. */
const SERVICE_LINK = /_(SERVICE_HOST$|PORT(_|$))/

export function translateLogLevels(settings: Settings): void {
  const root = settings.take('KAFKA_LOG4J_ROOT_LOGLEVEL')
  const entries = [...(root ? [`root=${root}`] : []), ...(settings.take('KAFKA_LOG4J_LOGGERS')?.split(',') ?? [])]
  const loggers: readonly string[] = ['root', ...Object.values(LOGGERS)]
  const levels = entries.flatMap((entry) => {
    const [name = '', level = ''] = entry.split('=').map((part) => part.trim())
    if (loggers.includes(name) && levelOfName(level.toUpperCase())) return [`${name}:${level.toUpperCase()}`]
    settings.info(printable(`the log level ${entry.trim()} is ignored: Milena has no such logger or level`))
    return []
  })
  if (levels.length > 0) settings.fill('milena.log.levels', levels.join(','))
}

/** Call this after every translation. A security setting that had no effect could leave the broker open. */
export function checkOtherVariables(settings: Settings): void {
  const takeAll = (pattern: RegExp) => settings.variablesLike(pattern).filter((name) => settings.take(name))
  for (const [pattern, advice] of IGNORED) {
    const names = takeAll(pattern)
    if (names.length > 0) settings.info(printable(`${names.join(', ')}: without effect; ${advice}`))
  }
  for (const [pattern, advice] of UNKNOWN_TO_KAFKA) {
    for (const name of takeAll(pattern)) settings.warn(`${name} has no effect, as with Kafka; ${advice}`)
  }
  const isUsed = (name: string) =>
    settings.variables.some(({ variable }) => variable === name) || settings.isInPlaceholder(name)
  const unknown = settings
    .variablesLike(/^KAFKA_/)
    // The broker warns of these. Without JMX, its login protects nothing.
    .filter((name) => !JMX_VARIABLE.test(name))
    .filter((name) => SECURITY_WORD.test(name) && !SERVICE_LINK.test(name) && settings.variable(name) && !isUsed(name))
  if (unknown.length === 0) return
  throw new UsageError(
    `${printable(unknown.join(', '))} would have no effect, so the broker could be less secure than you expect; ` +
      'set the broker property instead (see docs/reference/image.md), or remove the variable',
  )
}
