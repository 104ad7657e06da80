// Checks the broker's properties before the start, so that a mistake stops it before anything is written.

import { groupErrors, superUsersFault } from './authorizer-settings.ts'
import { brokerConfigRow, shippedProperties } from './broker-configs.ts'
import { bucketErrors } from './bucket.ts'
import { type ConfigRow, configFault, splitList } from './config-row.ts'
import { perIpFault } from './connections-per-ip.ts'
import { roleErrors } from './controllers.ts'
import { CORDONED_LOG_DIRS, cordonFault } from './cordoned-log-dirs.ts'
import { reservedIdFault } from './cores.ts'
import { etcdErrors } from './etcd.ts'
import { actsOfListener, baseOfListener, saslRowOfListener } from './listener-configs.ts'
import { logDirPath } from './log-dir-path.ts'
import { roleOf } from './node-role.ts'
import { oidcErrors } from './tables/oidc.ts'
import { RACK_AWARE_SELECTOR } from './tables/replication.ts'
import { URL_ENCODE } from './tables/sasl.ts'
import { type Finding, isProviderKey, unknownKeyFinding } from './unknown-keys.ts'
import { DIRECTORY_PROPERTIES, pathMistake, valueMistake } from './value-mistakes.ts'

/** A file of another format has an error on every line; the first ones show the cause. */
const MAX_ERRORS = 20

/** Java classes that refuse requests. To start without one would let clients do what it forbids. */
const POLICIES = ['create.topic.policy.class.name', 'alter.config.policy.class.name']

/** Other Java classes on which a user relies, and what follows from their absence. */
const PLUG_INS: ReadonlyMap<string, string> = new Map([
  ['client.quota.callback.class', 'Its quotas are NOT enforced; set them with milena quotas'],
  ['metric.reporters', 'For metrics in Prometheus format, set milena.http.listeners'],
  ['kafka.metrics.reporters', 'For metrics in Prometheus format, set milena.http.listeners'],
])

export type Properties = Readonly<Record<string, string>>

export interface PropertiesReport {
  /** Any of them keeps the broker from starting; one line each. */
  readonly errors: string[]
  readonly warnings: string[]
}

/** Whether a file or directory has this absolute path. */
type Exists = (path: string) => boolean

const error = (message: string): Finding => ({ isError: true, message })
const warning = (message: string): Finding => ({ isError: false, message })

/** `properties`: only what the user has set, without defaults, because a typo is tolerated beside the right key. */
export function checkProperties(properties: Properties, exists: Exists = () => false): PropertiesReport {
  const misplaced = misplacedPem(properties)
  if (misplaced !== null) return { errors: [misplaced], warnings: [] }
  const findings = [
    ...keysAndValues(properties),
    ...directories(properties, exists),
    ...nodeId(properties),
    ...reservedId(properties),
    ...[
      ...combinations(properties),
      ...oidcErrors(properties),
      ...groupErrors(properties),
      ...backendErrors(properties),
    ].map(error),
  ]
  const lines = (isError: boolean) =>
    findings.filter((one) => one.isError === isError).map(({ message }) => printable(message))
  return { errors: lines(true).slice(0, MAX_ERRORS), warnings: lines(false) }
}

/** Reported alone, because other findings would quote the lines of a private key as unknown keys or invalid values. */
function misplacedPem(properties: Properties): string | null {
  for (const [name, value] of Object.entries(properties)) {
    if (/^-----(BEGIN|END)/.test(name)) return 'PEM text spans several lines: end each but the last with a backslash'
    const row = brokerConfigRow(baseOfListener(name) ?? name)
    if (row !== undefined && row.type !== 'PASSWORD' && value.includes('PRIVATE KEY-----')) {
      return `${printable(name)} holds a private key; PEM text belongs in ssl.keystore.key`
    }
  }
  return null
}

/** Shows control characters and invisible ones as \uXXXX, which also keeps a message on one line. */
export function printable(text: string): string {
  return text.replace(/(?! )[\p{C}\p{Z}]/gu, (one) => `\\u${one.codePointAt(0)!.toString(16).padStart(4, '0')}`)
}

function* keysAndValues(properties: Properties): Iterable<Finding> {
  const withoutEffect: string[] = []
  for (const [name, value] of Object.entries(properties)) {
    const base = baseOfListener(name)
    if (isProviderKey(name) || [URL_ENCODE, `oauthbearer.${URL_ENCODE}`].includes(base ?? name)) continue
    const row = saslRowOfListener(name) ?? brokerConfigRow(base !== null && actsOfListener(name) ? base : name)
    if (row === undefined) {
      if (base === null) yield unknownKeyFinding(name, properties)
      else withoutEffect.push(name)
      continue
    }
    const fault = valueFault(name, row, value)
    if (fault !== null) yield error(fault)
    else if (POLICIES.includes(name) && value.trim() !== '')
      yield error(`${name} cannot be enforced, because Milena runs no Java plug-ins: replace it with ACLs`)
    else if (!hasEffect(name, row, value.trim()) && value.trim() !== (row.default ?? '')) withoutEffect.push(name)
  }
  for (const name of withoutEffect.filter((one) => PLUG_INS.has(one) && properties[one]!.trim() !== '')) {
    yield warning(`${name} is without effect, because Milena cannot run Java plug-ins. ${PLUG_INS.get(name)}`)
  }
  const others = withoutEffect.filter((name) => !PLUG_INS.has(name))
  if (others.length > 0) yield warning(`Not supported yet, without effect: ${others.join(', ')}`)
}

function hasEffect(name: string, row: ConfigRow, value: string): boolean {
  return name === 'replica.selector.class' ? value === RACK_AWARE_SELECTOR : row.doc !== undefined
}

function valueFault(name: string, row: ConfigRow, value: string): string | null {
  const fault = configFault(name, row, value)
  // A secret may have any character, and must not be quoted.
  if (row.type === 'PASSWORD') return fault ?? placeholderFault(name, row, value)
  if (DIRECTORY_PROPERTIES.includes(name) || (fault === null && row.doc === undefined)) return fault
  const mistake = valueMistake(value)
  return mistake === null ? fault : `Invalid value ${value.trim()} for configuration ${name}: ${mistake}`
}

/** Taken literally, a config provider's placeholder would be a secret that anybody can guess. */
function placeholderFault(name: string, row: ConfigRow, value: string): string | null {
  if (row.doc === undefined || !/\$\{[\w.-]+:[^}]*\}/.test(value)) return null
  return `${name} has an unresolved placeholder; milena serve resolves those of config.providers`
}

/** A directory with an odd name is served if it exists: it may hold data, or have been created on purpose. */
function* directories(properties: Properties, exists: Exists): Iterable<Finding> {
  const dataKey = properties['log.dirs'] === undefined ? 'log.dir' : 'log.dirs'
  const data = splitList(properties[dataKey] ?? '').filter((path) => path !== '')
  if (properties[dataKey] !== undefined && data.length === 0) {
    yield error('log.dirs names no directory: write one, for example log.dirs=./data')
  }
  const distinct = [...new Set(data)].map(logDirPath)
  const repeated = distinct.find((path, index) => distinct.indexOf(path) < index)
  if (repeated !== undefined) yield error(`${dataKey} names the directory ${repeated} twice`)
  const metadata = properties['metadata.log.dir']?.trim() ?? ''
  for (const [name, path] of [
    ...data.map((path) => [dataKey, path] as const),
    ['metadata.log.dir', metadata] as const,
  ]) {
    const mistake = pathMistake(path)
    if (mistake === null) continue
    yield !path.includes('\0') && exists(logDirPath(path))
      ? warning(
          `${name}: the existing directory ${path} is used, but its name looks like a mistake: ${mistake}. ` +
            'If you change the path, stop the node and move the data there first',
        )
      : error(`Invalid value ${path} for configuration ${name}: ${mistake} (to use this name, create it first)`)
  }
}

function* nodeId(properties: Properties): Iterable<Finding> {
  const [node, broker] = [Number(properties['node.id']), Number(properties['broker.id'] ?? Number.NaN)]
  if (properties['node.id'] === undefined && broker < 0) {
    yield error(`Invalid value ${broker} for configuration broker.id: ids are not generated; set node.id to 0 or more`)
  }
  if (node >= 0 && broker >= 0 && node !== broker) yield warning(`broker.id=${broker} is ignored: node.id is ${node}`)
}

/** Only a warning, because Kafka takes any id, and a node cannot change its own. */
function* reservedId(properties: Properties): Iterable<Finding> {
  const fault = roleOf(properties).isFurtherCore ? null : reservedIdFault(nodeIdOf(properties))
  if (fault !== null) yield warning(`${fault}, so it gets no replica of the catalog and no instance: prefer another id`)
}

const logDirsOf = (properties: Properties): string =>
  properties['log.dirs'] ?? properties['log.dir'] ?? shippedProperties['log.dirs'] ?? ''

function* combinations(properties: Properties): Iterable<string> {
  const cordoned = cordonFault(splitList(properties[CORDONED_LOG_DIRS] ?? ''), splitList(logDirsOf(properties)))
  if (cordoned !== null) yield cordoned
  const perIp = perIpFault((name) => properties[name])
  if (perIp !== null) yield perIp
  const superUsers = superUsersFault(properties)
  if (superUsers !== null) yield superUsers
  yield* bucketErrors(properties)
}

function* backendErrors(properties: Properties): Iterable<string> {
  yield* etcdErrors(properties)
  if (roleOf(properties).home !== 'etcd') yield* roleErrors(properties, nodeIdOf(properties))
}

function nodeIdOf(properties: Properties): number {
  return Number(properties['node.id'] ?? properties['broker.id'] ?? shippedProperties['node.id'])
}
