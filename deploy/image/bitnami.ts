// The variables of Bitnami's image that are no broker properties: the cluster id, certificates and logins.
// That image's default password is public, so no user is ever created with it.

import { randomUUID } from 'node:crypto'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles } from './container-files.ts'
import { controllerListenerOf, type Listener, listenersOf } from './listeners.ts'
import { readFor, type Settings } from './settings.ts'

const CONFIG_DIRECTORIES = ['/bitnami/kafka/config', '/opt/bitnami/kafka/config']
const SCRIPTS = '/docker-entrypoint-initdb.d'
const MECHANISMS = 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512'
const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const SCRAM_MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule'

interface User {
  readonly name: string
  readonly password: string
}

/** Takes a variable, whose value may also be in the file that NAME_FILE names. */
type Take = (name: string) => string | undefined
/** The path of a file that is mounted in one of Bitnami's directories for the configuration. */
type Find = (name: string) => string | undefined

export function translateBitnami(settings: Settings, files: ContainerFiles): void {
  const take: Take = (name) => {
    const [value, path] = [settings.take(name), settings.take(`${name}_FILE`)]
    return path === undefined ? value : readFor(`${name}_FILE`, () => files.readText(path))
  }
  const find: Find = (name) => CONFIG_DIRECTORIES.map((one) => `${one}/${name}`).find((path) => files.exists(path))
  settings.fill('milena.cluster.id', take('KAFKA_KRAFT_CLUSTER_ID'))
  // The other images ignore this name, so their data directories have another id.
  if (settings.variablesLike(/^KAFKA_CFG_/).length > 0) settings.fill('milena.cluster.id', take('KAFKA_CLUSTER_ID'))
  const jaasFile = find('kafka_jaas.conf')
  settings.fill('milena.sasl.jaas.file', jaasFile && files.resolve(jaasFile))
  if (files.exists(SCRIPTS)) settings.warn(`the scripts in ${SCRIPTS} are not run`)
  addCertificates(settings, files, take, find)
  addLogins(settings, take, checkPlaintext(settings))
}

/** Returns whether the user has expressly allowed listeners without encryption and logins. */
function checkPlaintext(settings: Settings): boolean {
  const answer = settings.take('ALLOW_PLAINTEXT_LISTENER')
  if (answer === undefined) return false
  if (/^(yes|true|1)$/i.test(answer.trim())) return true
  const open = listenersOf(settings).find(({ protocol, isController }) => protocol === 'PLAINTEXT' && !isController)
  if (open === undefined) return false
  throw new UsageError(
    `ALLOW_PLAINTEXT_LISTENER is ${answer}, but the listener ${open.name} has neither TLS nor logins; ` +
      'give it another protocol in listener.security.protocol.map, or set the variable to yes',
  )
}

/** Those that the node opens, and the one that it only connects to. */
const usedListeners = (settings: Settings): Listener[] => [
  ...listenersOf(settings),
  ...(settings.role.isBrokerOnly ? [controllerListenerOf(settings)] : []),
]

function addCertificates(settings: Settings, files: ContainerFiles, take: Take, find: Find): void {
  const type = (take('KAFKA_TLS_TYPE') ?? take('KAFKA_CFG_TLS_TYPE') ?? 'JKS').toUpperCase()
  if (type !== 'JKS' && type !== 'PEM') throw new UsageError(`KAFKA_TLS_TYPE is ${type}; write JKS or PEM`)
  const password = take('KAFKA_CERTIFICATE_PASSWORD')
  const keyStore = find(`certs/kafka.keystore.${type.toLowerCase()}`)
  const trustStore = take('KAFKA_TLS_TRUSTSTORE_FILE') ?? find(`certs/kafka.truststore.${type.toLowerCase()}`)
  // With mounted certificates, Bitnami's image requires a certificate of every client by default.
  const clientAuth = take('KAFKA_TLS_CLIENT_AUTH') ?? take('KAFKA_CFG_TLS_CLIENT_AUTH') ?? (keyStore && 'required')
  const listeners = usedListeners(settings).filter(({ protocol }) => protocol.endsWith('SSL'))
  if (listeners.length === 0) {
    if (password ?? clientAuth) settings.warn('the settings for TLS have no effect, because no listener uses TLS')
    return
  }
  for (const { name } of listeners) {
    settings.fill(`listener.name.${name.toLowerCase()}.ssl.client.auth`, take(`KAFKA_TLS_${name}_CLIENT_AUTH`))
  }
  settings.fill('ssl.client.auth', clientAuth)
  settings.fill('ssl.key.password', password)
  if (trustStore !== undefined && !settings.has('ssl.truststore.certificates')) {
    settings.fill('ssl.truststore.type', type)
    settings.fill('ssl.truststore.location', files.resolve(trustStore))
  }
  if (type === 'JKS') {
    settings.fill('ssl.keystore.location', keyStore && files.resolve(keyStore))
    settings.fill('ssl.keystore.password', password)
    if (settings.has('ssl.truststore.location')) settings.fill('ssl.truststore.password', password)
  } else if (keyStore !== undefined && !settings.has('ssl.keystore.location')) {
    settings.fill('ssl.keystore.type', type)
    settings.fill('ssl.keystore.certificate.chain', files.readText(keyStore))
    settings.fill('ssl.keystore.key', files.readText(keyStore.replace(/pem$/, 'key')))
  }
}

function addLogins(settings: Settings, take: Take, isPlaintextAllowed: boolean): void {
  const clients = usersOf(take, 'KAFKA_CLIENT_USERS', 'KAFKA_CLIENT_PASSWORDS', 'user')
  const [broker] = usersOf(take, 'KAFKA_INTER_BROKER_USER', 'KAFKA_INTER_BROKER_PASSWORD', 'user')
  const [controller] = usersOf(take, 'KAFKA_CONTROLLER_USER', 'KAFKA_CONTROLLER_PASSWORD', 'controller_user')
  const listeners = usedListeners(settings).filter(({ protocol }) => protocol.startsWith('SASL_'))
  const servesClients = !settings.role.isControllerOnly
  if (servesClients && clients.length > 0 && listeners.every(({ isController }) => isController)) {
    const fault = 'KAFKA_CLIENT_USERS has no effect, because no listener asks for a login'
    const remedy = 'give one the protocol SASL_PLAINTEXT or SASL_SSL, or set ALLOW_PLAINTEXT_LISTENER=yes'
    if (!isPlaintextAllowed) throw new UsageError(`${fault}; ${remedy}`)
    settings.warn(fault)
  }
  if (clients.length === 0 && broker === undefined && controller === undefined) return
  if (listeners.length > 0) settings.fill('sasl.enabled.mechanisms', MECHANISMS)

  const scramUsers = new Map<string, string>()
  const addScramUsers = (mechanism: string, users: readonly User[]): void => {
    for (const { name, password } of mechanism.startsWith('SCRAM-') ? users : []) {
      scramUsers.set(`${mechanism} ${name}`, `${mechanism}=[name="${name}",password="${password}"]`)
    }
  }
  // The controller that begins the cluster creates the SCRAM users of the brokers' listeners.
  for (const mechanism of servesClients ? [] : MECHANISMS.split(','))
    addScramUsers(mechanism, clients.concat(broker ?? []))
  const admit = (listener: Listener, mechanism: string, users: readonly User[], own?: User): void => {
    const isScram = mechanism.startsWith('SCRAM-')
    if (!isScram && mechanism !== 'PLAIN') return
    addScramUsers(mechanism, users)
    // A JAAS file of the user's stays in charge.
    if (settings.has('milena.sasl.jaas.file')) return
    const key = `listener.name.${listener.name.toLowerCase()}.${mechanism.toLowerCase()}.sasl.jaas.config`
    settings.fill(key, isScram ? jaasEntry(SCRAM_MODULE, [], own) : jaasEntry(PLAIN_MODULE, users, own))
  }
  const betweenBrokers = settings.get('inter.broker.listener.name') ?? settings.get('security.inter.broker.protocol')
  for (const listener of listeners.filter(({ isController }) => !isController)) {
    const own = listener.name === (betweenBrokers ?? 'INTERNAL').toUpperCase() ? broker : undefined
    const users = own === undefined ? clients : [...clients, own]
    for (const mechanism of settings.list('sasl.enabled.mechanisms')) admit(listener, mechanism, users, own)
  }
  for (const listener of listeners.filter(({ isController }) => isController)) {
    const mechanism = settings.get('sasl.mechanism.controller.protocol') ?? 'PLAIN'
    // The nodes of a cluster need the same login. The broker reports it if no property has one either.
    if (controller === undefined && (settings.role.isVoter || settings.role.isBrokerOnly)) continue
    if (controller === undefined) settings.warn('KAFKA_CONTROLLER_PASSWORD is not set, so no other node can join')
    const own = controller ?? { name: 'controller_user', password: randomUUID() }
    settings.fill(`listener.name.${listener.name.toLowerCase()}.sasl.enabled.mechanisms`, mechanism)
    admit(listener, mechanism, [own], own)
  }
  if (scramUsers.size > 0) settings.fill('milena.scram.bootstrap.users', [...scramUsers.values()].join(','))
}

/** Variables in the plural hold lists. */
function usersOf(take: Take, nameVariable: string, passwordVariable: string, defaultName: string): User[] {
  const split = (text: string) => (nameVariable.endsWith('S') ? text.split(/[,;\s]+/).filter(Boolean) : [text])
  const [givenNames, givenPasswords] = [take(nameVariable), take(passwordVariable)]
  if (givenNames === undefined && givenPasswords === undefined) return []
  const [names, passwords] = [split(givenNames ?? defaultName), givenPasswords ? split(givenPasswords) : []]
  if (names.length !== passwords.length) {
    throw new UsageError(
      `set one password in ${passwordVariable} for each name in ${nameVariable}; there is no default`,
    )
  }
  return names.map((name, index) => ({ name, password: passwords[index]! }))
}

/** `own` is the user as which this node logs in to others. */
function jaasEntry(module: string, users: readonly User[], own: User | undefined): string {
  const quote = (text: string) => `"${text.replace(/["\\]/g, '\\$&')}"`
  const login = own === undefined ? [] : [`username=${quote(own.name)}`, `password=${quote(own.password)}`]
  const admitted = users.map(({ name, password }) => `${quote(`user_${name}`)}=${quote(password)}`)
  return `${[module, 'required', ...login, ...admitted].join(' ')};`
}
