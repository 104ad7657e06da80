// TLS for all listeners of a node. A property counts in this order:
//
//   listener.name.NAME.ssl.… set while running  >  the same, static  >  ssl.… set while running  >  ssl.…, static

import type { Host, Timer } from '../../../host/host.ts'
import type { Address } from '../../../host/network.ts'
import { every } from '../../../host/scheduling/every.ts'
import type { TlsClientOptions } from '../../../host/tls.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { controllersOf } from '../../config/controllers.ts'
import { dynamicConfigRow } from '../../config/listener-configs.ts'
import type { ListenerSetup } from '../../network/listener-setup.ts'
import { SECURITY_PROTOCOLS } from '../../network/security-protocol.ts'
import type { TlsSecurity } from '../../network/server.ts'
import type { ListenerLogins } from '../logins.ts'
import { certificateLogin } from './certificate-login.ts'
import type { CertificateExpiries } from './expiries.ts'
import { ListenerTls, type RenewalPhase } from './listener-tls.ts'
import { type PrincipalRules, parsePrincipalRules } from './principal-rules.ts'
import type { EndpointUse } from './renewal-proof.ts'
import { choiceOf, listenerPrefix, TlsConfigError, type TlsSettings, underPrefix } from './settings.ts'

/** How often the files of the stores are read to see whether they have changed. */
export const RENEWAL_CHECK_MS = 5_000
const RULES = 'ssl.principal.mapping.rules'

/** The value of a key among those set for this broker while it runs. */
type DynamicValues = (key: string) => string | undefined

type TlsListeners = Pick<ListenerSetup, 'protocols' | 'interBroker' | 'toControllers'> &
  Partial<Pick<ListenerSetup, 'controllers'>>

/** The registered brokers, as the metadata image has them. */
interface Brokers {
  readonly size: number
  /** The addresses of this listener at the unfenced brokers. */
  endpoints(listener: string): readonly (Address & { readonly nodeId: number })[]
}

export class NodeTls {
  readonly #host: Host
  readonly #config: BrokerConfig
  readonly #setup: TlsListeners
  readonly #listeners = new Map<string, ListenerTls>()
  readonly #rules = new Map<string, PrincipalRules>()
  /** As of the last renewal. */
  #dynamicValues: ReadonlyMap<string, string> | null = null
  #brokers: Brokers = { size: 0, endpoints: () => [] }
  #phase: RenewalPhase = 'waiting'
  #timer: Timer | null = null

  /** Reads the stores of the REST API's or the schema registry's listeners. Rejects with TlsConfigError. */
  static async ofHttps(host: Host, config: BrokerConfig, name: string): Promise<NodeTls> {
    // As on a SASL_SSL listener, clients log in by other means, so the common ssl.client.auth does not apply.
    const protocols = new Map([[name, 'SASL_SSL' as const]])
    const tls = new NodeTls(host, config, { protocols, interBroker: '', toControllers: null })
    await tls.load(name)
    return tls
  }

  constructor(host: Host, config: BrokerConfig, setup: TlsListeners) {
    this.#host = host
    this.#config = config
    this.#setup = setup
  }

  /** Reads the stores of a listener that uses TLS. Rejects with TlsConfigError. */
  async load(name: string): Promise<void> {
    try {
      await this.#load(
        name,
        this.#settingsOf(name, (key) => this.#config.dynamicValues().get(key)),
      )
    } catch (error) {
      throw error instanceof TlsConfigError ? new TlsConfigError(`listener ${name}: ${error.message}`) : error
    }
  }

  async #load(name: string, settings: TlsSettings): Promise<void> {
    const isOn = (property: string) => choiceOf(settings, property, ['false', 'true']) === 'true'
    const listener = await ListenerTls.load({
      host: this.#host,
      name,
      settings,
      side: this.#isOnlyClient(name) ? 'client' : 'server',
      ...this.#useOf(name),
      advertisedHost: () => this.#brokers.endpoints(name).find(({ nodeId }) => nodeId === this.#config.nodeId)?.host,
      allowsSubjectChange: isOn('ssl.allow.dn.changes'),
      allowsAlternativeNameChange: isOn('ssl.allow.san.changes'),
    })
    this.#listeners.set(name, listener)
    this.#rules.set(name, parsePrincipalRules(settings.keyOf(RULES), settings.get(RULES) ?? 'DEFAULT'))
  }

  /** A voter both opens the controller listener and connects to it. */
  #isOnlyClient(name: string): boolean {
    return name === this.#setup.toControllers && !this.#isOfController(name)
  }

  #isOfController(name: string): boolean {
    return this.#setup.controllers?.some(({ listen }) => listen.name === name) ?? false
  }

  #useOf(name: string): EndpointUse {
    const { interBroker, toControllers } = this.#setup
    const connects = name === interBroker || name === toControllers
    // The service changes the stores of all brokers of an instance together, after a leak without an overlap. A broker
    // that waited for its peers to accept the new ones would wait for ever.
    const isChangedTogether = name === this.#config.get('milena.operator.listener')
    return {
      // Other nodes most likely ask for a client certificate if this one would.
      rolesOf: ({ server }) => [
        ...(this.#isOnlyClient(name) ? [] : ['server' as const]),
        ...(connects && server.clientAuth !== 'none' ? ['client' as const] : []),
      ],
      isBetweenNodes: connects || this.#isOfController(name),
      hasOtherNodes: () => !isChangedTogether && (this.#brokers.size > 1 || toControllers !== null),
      peers: () => {
        if (name === toControllers) {
          const controllers = controllersOf(Object.fromEntries(this.#config.staticValues))
          return controllers.filter(({ nodeId }) => nodeId !== this.#config.nodeId)
        }
        if (isChangedTogether) return []
        return connects ? this.#brokers.endpoints(name).filter(({ nodeId }) => nodeId !== this.#config.nodeId) : []
      },
    }
  }

  #settingsOf(name: string, dynamic: DynamicValues): TlsSettings {
    const isSasl = SECURITY_PROTOCOLS[this.#setup.protocols.get(name)!].usesSasl
    const lookUp = (key: string) => {
      // KIP-684: a SASL_SSL listener asks for client certificates only if that is set with its own prefix.
      if (isSasl && key === 'ssl.client.auth') return undefined
      return (dynamicConfigRow(key)?.dynamic && dynamic(key)) ?? this.#config.staticValues.get(key)
    }
    return underPrefix(lookUp, listenerPrefix(name), '')
  }

  /** What the server needs to open a listener; undefined if it has no TLS. */
  securityOf(name: string, logins: ListenerLogins): TlsSecurity | undefined {
    const listener = this.#listeners.get(name)
    if (listener === undefined) return undefined
    // Creates the listener's counters, so that its metrics start at 0.
    logins.countsOf(name)
    const requiredHost = this.#useOf(name).isBetweenNodes ? this.#config.get('milena.node.certificate.host') : null
    return certificateLogin(listener, this.#rules.get(name)!, logins, requiredHost)
  }

  /** For a listener that uses TLS. */
  asksForCertificates(name: string): boolean {
    return this.#listeners.get(name)!.serverOptions().clientAuth !== 'none'
  }

  /** For connections to the listener with this name on other nodes; undefined if it has no TLS. */
  clientOptionsOf(name: string): (() => TlsClientOptions) | undefined {
    return this.#listeners.get(name)?.clientOptions
  }

  /** When the certificates of the loaded listeners expire. */
  expiries(): CertificateExpiries {
    return new Map(Array.from(this.#listeners, ([name, listener]) => [name, listener.expiresAtMs]))
  }

  /** Why the dynamic configuration cannot be changed to `next`; null if it can. */
  async problemWith(changedKeys: readonly string[], next: DynamicValues): Promise<string | null> {
    for (const [name, listener] of this.#listeners) {
      if (!changedKeys.some((key) => key.startsWith('ssl.') || key.startsWith(`${listenerPrefix(name)}ssl.`))) continue
      const problem = await listener.problemWith(this.#settingsOf(name, next))
      if (problem !== null) return `listener ${name}: ${problem}`
    }
    return null
  }

  /** Called for every new metadata image. */
  onImage(brokers: Brokers): void {
    this.#brokers = brokers
    if (this.#phase === 'running' && this.#config.dynamicValues() !== this.#dynamicValues) void this.#renew()
  }

  /** Takes over changed properties and files. */
  async #renew(): Promise<void> {
    this.#dynamicValues = this.#config.dynamicValues()
    await Promise.all(Array.from(this.#listeners.values(), (listener) => listener.renew(this.#phase)))
  }

  /** Starts to check the files. A node does so before it waits for others, which may refuse its present stores. */
  watch(): void {
    this.#timer = every(this.#host.timers, RENEWAL_CHECK_MS, () => void this.#renew())
  }

  /** Called once the metadata is loaded, and before the listeners serve. The files are checked from then on too. */
  async applyDynamicSettings(): Promise<void> {
    this.#timer?.cancel()
    this.#phase = 'loaded'
    await this.#renew()
    this.#phase = 'running'
    this.watch()
  }

  close(): void {
    this.#timer?.cancel()
  }
}
