// The SASL of one node: the mechanisms of its listeners, and its own logins at other nodes. The assembly loads this
// folder only if a listener uses SASL.

import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { newNonce } from '../../../client/connection/sasl/scram-messages.ts'
import { type SaslClient, SaslClientError } from '../../../client/connection/sasl-login.ts'
import type { Host } from '../../../host/host.ts'
import { queueMicrotask } from '../../../host/scheduling/microtask.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { tokenSecretOf } from '../../metadata/delegation-tokens.ts'
import type { MetadataDelta } from '../../metadata/delta.ts'
import { MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { Peer } from '../../network/dispatcher.ts'
import type { ListenerSetup } from '../../network/listener-setup.ts'
import { ListenerError } from '../../network/listeners.ts'
import { SECURITY_PROTOCOLS } from '../../network/security-protocol.ts'
import type { IdentityProvider } from '../identity-provider.ts'
import type { ListenerLogins } from '../logins.ts'
import { type Authenticated, Authenticator, type SaslListener } from './authenticator.ts'
import { configuredClient } from './configured-client.ts'
import { configuredEndpoint } from './configured-endpoint.ts'
import { dynamicSaslValues, withDynamicValues } from './dynamic-settings.ts'
import { type HttpLogins, httpLogins } from './http-logins.ts'
import { ignoredSettings } from './ignored-settings.ts'
import type { JaasEntry } from './jaas.ts'
import type { ServerExchange, ServerMechanism } from './mechanism.ts'
import { oauthBearerServer } from './oauthbearer-server.ts'
import { OpenSessions } from './open-sessions.ts'
import { operatorLogins } from './operator.ts'
import { plainServer, plainUsers, scramPasswordCheck } from './plain.ts'
import { configuredAccounts, scramAccounts } from './scram-accounts.ts'
import { type FindAccount, scramServer } from './scram-server.ts'
import { SaslSettings } from './settings.ts'

export interface SaslOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly listeners: ListenerSetup
  readonly logins: ListenerLogins
  readonly shutdownHooks: (() => void | Promise<void>)[]
  /** The keys of an identity provider are then read at the start only if they are in a file. */
  readonly isOffline?: boolean
}

type Values = ReadonlyMap<string, string>

export class Sasl {
  /** Where SCRAM users and delegation tokens are looked up. Only a voter serves before the first one is loaded. */
  #image = MetadataImage.empty
  #warnings: readonly string[] = []
  /** The dynamic settings in force; null until the metadata is loaded. */
  #dynamic: Values | null = null
  readonly #options: SaslOptions
  readonly #findAccount: FindAccount
  readonly #sessions: OpenSessions
  /** All three by listener name. */
  readonly #servers = new Map<string, SaslListener & { readonly maxFrameSize: number }>()
  readonly #clients = new Map<string, SaslClient>()
  readonly #providers = new Map<string, IdentityProvider>()

  /** Rejects with ListenerError for a setting that cannot work. */
  static async open(options: SaslOptions): Promise<Sasl> {
    const sasl = new Sasl(options)
    const { interBroker, toControllers } = options.listeners
    for (const listener of sasl.#openedListeners()) await sasl.#addServer(listener)
    sasl.#addClient(interBroker, 'sasl.mechanism.inter.broker.protocol')
    if (toControllers !== null) sasl.#addClient(toControllers, 'sasl.mechanism.controller.protocol')
    return sasl
  }

  private constructor(options: SaslOptions) {
    this.#options = options
    this.#sessions = new OpenSessions(options.host.timers)
    this.#findAccount = scramAccounts(options.host, () => this.#image, tokenSecretOf(options.config))
  }

  /** Until a voter has the metadata, it takes the users from its node's copy. */
  useCopy(image: MetadataImage): void {
    this.#image = image
  }

  apply(image: MetadataImage, { changedConfigs }: MetadataDelta): void {
    // Closing a connection calls parts of the broker that may not have this image yet.
    if (image.keyedRecords !== this.#image.keyedRecords) queueMicrotask(() => this.#sessions.check())
    this.#image = image
    if (changedConfigs.some(({ type }) => type === RESOURCE.broker)) this.#warnOfIgnoredSettings()
  }

  /**
   * Called once the metadata is loaded, and before a listener serves. A listener whose dynamic settings cannot work
   * refuses all logins. The node still starts, so that they can be corrected through another listener.
   */
  async applyDynamicSettings(): Promise<void> {
    const { host, config, listeners } = this.#options
    this.#dynamic = dynamicSaslValues(config.dynamicValues(), config.dynamicDefaults())
    this.#warnOfIgnoredSettings()
    if (this.#dynamic.size === 0) return
    for (const [listener, server] of [...this.#servers]) {
      try {
        await this.#addServer(listener)
        if (listener === listeners.interBroker) this.#addClient(listener, 'sasl.mechanism.inter.broker.protocol')
      } catch (error) {
        if (!(error instanceof ListenerError)) throw error
        host.logger.error('the dynamic SASL settings cannot be used; all logins are refused', { reason: error.message })
        host.failures?.stopped(server, `accepting logins at ${listener}`, error)
        this.#servers.set(listener, { ...server, mechanisms: [] })
        this.#providers.delete(listener)
      }
    }
  }

  /** Why a listener could not start with these dynamic values of the broker and of the cluster; null if all could. */
  problemWith(own: Values, defaults: Values): string | null {
    const { host } = this.#options
    const dynamic = dynamicSaslValues(own, defaults)
    try {
      for (const listener of this.#servers.keys()) {
        for (const settings of mechanismsOf(this.#settingsOf(listener, dynamic)!)) {
          serverEntries(host, settings)
          if (settings.mechanism === 'OAUTHBEARER')
            configuredEndpoint(host, settings, 'sasl.oauthbearer.jwks.endpoint.url')
        }
      }
      return null
    } catch (error) {
      if (!(error instanceof ListenerError)) throw error
      return error.message
    }
  }

  #warnOfIgnoredSettings(): void {
    const { host, config } = this.#options
    if (this.#dynamic === null) return
    const warnings = ignoredSettings(config, this.#image, this.#dynamic)
    for (const warning of warnings) if (!this.#warnings.includes(warning)) host.logger.warn(warning)
    this.#warnings = warnings
  }

  /** For a new connection; null if its listener does not use SASL. */
  authenticator(peer: Peer, session: Authenticated): Authenticator | null {
    if (!SECURITY_PROTOCOLS[peer.securityProtocol].usesSasl) return null
    const listener = this.#servers.get(peer.listener)
    if (listener === undefined) throw new Error(`assertion: listener ${peer.listener} has no SASL settings`)
    return new Authenticator(listener, peer, session)
  }

  /** For a listener that uses SASL, once its dynamic settings are applied. */
  httpLogins(listener: string): HttpLogins {
    return httpLogins(this.#options.host, this.#servers.get(listener)!.mechanisms, this.#findAccount)
  }

  /** The largest frame before authentication, in bytes; undefined if the listener does not use SASL. */
  maxLoginFrameSize(listener: string): number | undefined {
    return this.#servers.get(listener)?.maxFrameSize
  }

  /** How this node logs in at that listener of other nodes; undefined if it does not use SASL. */
  clientFor(listener: string): SaslClient | undefined {
    if (!this.#clients.has(listener)) return undefined
    // The caller keeps the result, while dynamic settings may replace the client.
    const current = () => this.#clients.get(listener)!
    return {
      get mechanism() {
        return current().mechanism
      },
      begin: () => current().begin(),
    }
  }

  /** The identity providers that the listeners trust, by listener name. */
  get identityProviders(): ReadonlyMap<string, IdentityProvider> {
    return this.#providers
  }

  #openedListeners(): string[] {
    const { clients, controllers } = this.#options.listeners
    return [...clients, ...controllers].map(({ listen }) => listen.name)
  }

  /** null if the listener does not use SASL. */
  #settingsOf(listener: string, dynamic: Values = this.#dynamic ?? new Map()): SaslSettings | null {
    const { config, listeners } = this.#options
    const protocol = listeners.protocols.get(listener)
    if (protocol === undefined || !SECURITY_PROTOCOLS[protocol].usesSasl) return null
    return new SaslSettings(withDynamicValues(config.staticValues, dynamic, listener), listener)
  }

  async #addServer(listener: string): Promise<void> {
    const { host, config, logins } = this.#options
    const settings = this.#settingsOf(listener)
    if (settings === null) return
    this.#providers.delete(listener)
    const mechanisms: ServerMechanism[] = []
    for (const own of mechanismsOf(settings)) {
      const maxSessionMs = own.get('connections.max.reauth.ms')
      const server = await this.#serverOf(own)
      const isOperator = listener === config.get('milena.operator.listener')?.toUpperCase()
      mechanisms.push({ name: own.mechanism, maxSessionMs, begin: isOperator ? operatorLogins(own, server) : server })
    }
    const failureDelayMs = config.get('connection.failed.authentication.delay.ms')
    const maxFrameSize = settings.get('sasl.server.max.receive.size')
    logins.countsOf(listener)
    this.#servers.set(listener, { host, logins, sessions: this.#sessions, mechanisms, failureDelayMs, maxFrameSize })
  }

  async #serverOf(settings: SaslSettings): Promise<() => ServerExchange> {
    const { host, shutdownHooks, isOffline } = this.#options
    const entries = serverEntries(host, settings)
    const findAccount = this.#accountsOf(settings.listener, entries)
    const hash = SCRAM_HASHES.find(({ name }) => name === settings.mechanism)
    if (hash !== undefined) return () => scramServer(hash, findAccount, newNonce(host))
    if (settings.mechanism === 'PLAIN') {
      const hasScramUsers = settings.get('milena.sasl.plain.scram.users')
      const checkOther = hasScramUsers ? scramPasswordCheck(host, findAccount) : undefined
      const exchange = plainServer(plainUsers(entries), checkOther)
      return () => exchange
    }
    const { JwtValidator } = await import('./jwt-validator.ts')
    const validator = await JwtValidator.open(host, settings, entries[0]?.options, isOffline)
    shutdownHooks.push(() => validator.close())
    if (validator.provider !== null) this.#providers.set(settings.listener, validator.provider)
    const exchange = oauthBearerServer((token) => validator.validate(token))
    return () => exchange
  }

  /**
   * Nodes learn a new password only at a restart, so ending their sessions at the change would cut them all off from
   * each other. The restarts end every session that has the old password.
   */
  #accountsOf(listener: string, entries: readonly JaasEntry[]): FindAccount {
    const { host, config, listeners } = this.#options
    const isOfController = listeners.controllers.some(({ listen }) => listen.name === listener)
    if (listener !== listeners.interBroker && !isOfController) return this.#findAccount
    const names = entries.flatMap(({ options }) => options.get('username') ?? [])
    // A controller needs no login of its own, and then does not know the name of its brokers.
    const isOnlyForNodes = names.length === 0 && listener !== listeners.interBroker
    const hasPeers = () => [...this.#image.brokers.values()].some(({ id }) => id !== config.nodeId)
    const isOfNodes = (user: string) => (isOnlyForNodes || names.includes(user)) && hasPeers()
    const stored = scramAccounts(host, () => this.#image, tokenSecretOf(config), isOfNodes)
    if (!isOfController || listeners.toControllers === null) return stored
    // A voter without the metadata or a copy of it has to admit the others, and knows only its own login.
    const configured = configuredAccounts(host, entries)
    return (...wanted) => (this.#image.offset < 0 ? configured : stored)(...wanted)
  }

  #addClient(listener: string, key: `sasl.mechanism.${'inter.broker' | 'controller'}.protocol`): void {
    const { host, config, listeners } = this.#options
    const settings = this.#settingsOf(listener)
    if (settings === null) return
    // A node that is its own controller may never meet another. It reports missing credentials when it does.
    const isNeeded = listeners.toControllers !== null || config.role.isFurtherCore
    const isChosen = settings.has(key)
    const mechanism = settings.get(key)
    if (isChosen) settings.of(mechanism, key)
    try {
      this.#clients.set(listener, configuredClient(host, settings.of(mechanism, key)))
    } catch (error) {
      if (isNeeded || !(error instanceof ListenerError)) throw error
      if (isChosen) host.logger.warn('this node cannot log in to other brokers', { reason: error.message })
      const begin = (): never => {
        throw new SaslClientError(error.message)
      }
      this.#clients.set(listener, { mechanism, begin })
    }
  }
}

/** The settings of each mechanism that a listener enables. @throws {ListenerError} */
function mechanismsOf(settings: SaslSettings): SaslSettings[] {
  const names = settings.get('sasl.enabled.mechanisms')
  if (names.length === 0) throw settings.error(`${settings.keyOf('sasl.enabled.mechanisms')} is empty`)
  return names.map((name) => settings.of(name, 'sasl.enabled.mechanisms'))
}

/** Read for every mechanism, so that an unsupported login module is always refused. @throws {ListenerError} */
function serverEntries(host: Host, settings: SaslSettings): JaasEntry[] {
  const entries = settings.jaasEntries(host)
  if (entries.length > 0 || settings.mechanism !== 'PLAIN' || settings.get('milena.sasl.plain.scram.users'))
    return entries
  throw settings.error(`PLAIN needs a PlainLoginModule in ${settings.fullKeyOf('sasl.jaas.config')} or in a JAAS file`)
}
