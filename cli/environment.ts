// Broker properties from environment variables, named as Kafka's container images name them:
//
//   KAFKA_NUM_PARTITIONS       num.partitions      Apache's and Confluent's images
//   KAFKA_CFG_NUM_PARTITIONS   num.partitions      Bitnami's image; wins over the form without CFG_
//   CLUSTER_ID                 milena.cluster.id
//   KAFKA_OPTS                 milena.sasl.jaas.file, from -Djava.security.auth.login.config=FILE
//
// Many other variables begin with KAFKA_ (KAFKA_HEAP_OPTS, or KAFKA_PORT from Kubernetes), so only the names of broker
// properties are read. Source: KafkaDockerWrapper.

import { printable } from '../broker/config/properties.ts'
import { ZOOKEEPER_CONNECT } from '../broker/config/split-cluster.ts'
import { adviceOnName, isBrokerProperty } from '../broker/config/unknown-keys.ts'
import { readVariableValue } from './variable-escapes.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export interface Variable {
  readonly variable: string
  readonly property: string
  readonly value: string
}

const SEPARATORS: Readonly<Record<string, string>> = { _: '.', __: '_', ___: '-' }

/** `variables` has those with the highest precedence first. `mistaken` names those that are ignored with a warning. */
export function readEnvironment(environment: Environment) {
  const variables: Variable[] = []
  const warnings: string[] = []
  const mistaken: string[] = []
  const isBitnami = (name: string): boolean => name.startsWith('KAFKA_CFG_')
  const names = Object.keys(environment)
    .filter((name) => name.startsWith('KAFKA_'))
    .sort()
  for (const variable of [...names.filter(isBitnami), ...names.filter((name) => !isBitnami(name))]) {
    const written = environment[variable]
    if (written === undefined) continue
    const property = propertyOf(variable)
    // The broker does not use ZooKeeper, but must know of it to notice settings that describe a cluster.
    if (isBrokerProperty(property) || property === ZOOKEEPER_CONNECT) {
      const { value, warning } = readVariableValue(property, written)
      variables.push({ variable, property, value })
      if (warning !== undefined) warnings.push(`Environment variable ${printable(variable)} ${warning}`)
      continue
    }
    const advice = adviceFor(property) ?? (isBitnami(variable) ? `${property} is not a broker property` : null)
    if (advice === null) continue
    mistaken.push(variable)
    warnings.push(printable(`Environment variable ${variable} is ignored: ${advice}`))
  }
  const clusterId = environment['CLUSTER_ID']
  if (clusterId) variables.push({ variable: 'CLUSTER_ID', property: 'milena.cluster.id', value: clusterId })
  const jaasFile = jaasFileOf(environment)
  if (jaasFile) variables.push({ variable: 'KAFKA_OPTS', property: 'milena.sasl.jaas.file', value: jaasFile })
  return { variables, warnings, mistaken }
}

/** As in Java, the value may begin with a second `=` or with `file:`. */
export function jaasFileOf(environment: Environment): string | undefined {
  return systemProperty(environment, 'java.security.auth.login.config')?.replace(/^=?(file:(\/\/)?)?/, '')
}

/** The value of the last `-Dname=value` in KAFKA_OPTS. */
export function systemProperty(environment: Environment, name: string): string | undefined {
  const prefix = `-D${name}=`
  const options = (environment['KAFKA_OPTS'] ?? '').split(/\s+/)
  return options.findLast((option) => option.startsWith(prefix))?.slice(prefix.length)
}

function propertyOf(variable: string): string {
  const name = variable.replace(/^KAFKA_(CFG_)?/, '').toLowerCase()
  return name.replace(/_{1,3}/g, (underscores) => SEPARATORS[underscores] ?? underscores)
}

function adviceFor(property: string): string | null {
  if (/^(kraft\.)?cluster\.id$/.test(property)) return 'did you mean CLUSTER_ID?'
  if (property === 'advertised.host.name') return 'set KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://HOST:PORT instead'
  return adviceOnName(property, (name) => `KAFKA_${name.toUpperCase().replaceAll('.', '_')}`)
}
