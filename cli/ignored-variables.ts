// Environment variables that act on Kafka but not on Milena, and what to use instead. Their values may be secrets, so
// no warning shows one. Source: kafka-run-class.sh, kafka-server-start.sh.

import { printable } from '../broker/config/properties.ts'
import type { Environment } from './environment.ts'

const USE_METRICS = 'for metrics in Prometheus format, set milena.http.listeners (see docs/guides/monitor.md)'

export const JMX_VARIABLE = /^(KAFKA_)?JMX_/
/** These describe an installation of Kafka, and configure nothing. */
const INSTALLATION = /^KAFKA_(HOME|VERSION)$/
const JAVA_OPTIONS = ['KAFKA_OPTS', 'EXTRA_ARGS']

/** The first row that matches a name applies. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [JMX_VARIABLE, `Milena has no JMX; ${USE_METRICS}`],
  [/^KAFKA_(HEAP|JVM_PERFORMANCE|GC_LOG)_OPTS$/, 'Milena runs no Java; for its memory, see docs/reference/limits.md'],
  [/^(KAFKA_LOG4J_|LOG_DIR$)/, 'Milena logs to stderr, as milena.log.levels and milena.log.format say'],
  [/^KAFKA_/, 'Milena has no such broker property; see docs/reference/properties.md'],
]

/** `isHandled` is true for a variable that is used, or has a warning of its own. */
export function ignoredVariables(environment: Environment, isHandled: (name: string) => boolean): string[] {
  const isSetting = (name: string): boolean => {
    const value = environment[name]?.trim() ?? ''
    // Kubernetes sets variables such as KAFKA_PORT=tcp://… for a Service with the name kafka.
    const isLink = /_SERVICE_(HOST|PORT)|_PORT_\d/.test(name) || /^(tcp|udp):/.test(value)
    return value !== '' && !isLink && !INSTALLATION.test(name) && !JAVA_OPTIONS.includes(name) && !isHandled(name)
  }
  const names = Object.keys(environment).filter(isSetting).sort()
  const groups = Map.groupBy(names, (name) => REASONS.find(([pattern]) => pattern.test(name))?.[1])
  const lines = [...groups].flatMap(([reason, ofReason]) =>
    reason === undefined ? [] : `Ignored in the environment: ${ofReason.join(', ')}. ${reason}`,
  )
  return [...lines, ...JAVA_OPTIONS.flatMap((name) => ignoredOptions(name, environment[name] ?? ''))].map(printable)
}

function ignoredOptions(variable: string, text: string): string[] {
  const names = text.match(/(?<=^["']?|\s)-(D[\w.-]+|X[a-zX]+|javaagent|agentlib|agentpath)/g) ?? []
  const ignored = names.filter((name) => variable !== 'KAFKA_OPTS' || name !== '-Djava.security.auth.login.config')
  if (ignored.length === 0) return []
  const advice = ignored.some((name) => /agent|jmx/.test(name)) ? `; ${USE_METRICS}` : ''
  return [`Ignored in ${variable}: ${[...new Set(ignored)].join(', ')}. Milena runs no Java${advice}`]
}
