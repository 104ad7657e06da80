// The TLS options of one listener, for the connections that it accepts and for those that this node opens to the same
// listener of other nodes. A renewal affects new connections only, and one that fails leaves the options as they are.

import { createHash } from 'node:crypto'
import { expiryOf } from '../../../host/certificate-chain.ts'
import type { Host } from '../../../host/host.ts'
import type { TlsClientOptions, TlsServerOptions } from '../../../host/tls.ts'
import { tlsConfigs } from '../../config/tables/tls.ts'
import { subjectOf } from './distinguished-name.ts'
import { type EndpointOptions, loadOptions } from './load-options.ts'
import {
  certificatesOf,
  lostHostProblem,
  type RenewalPolicy,
  renewalProblem,
  roleProblem,
  validityProblem,
} from './renewal-checks.ts'
import { type EndpointUse, proofProblem } from './renewal-proof.ts'
import { TlsConfigError, type TlsSettings } from './settings.ts'
import { readStore } from './stores/read-stores.ts'

/** The properties that follow the files from which config providers have filled them. */
const STORE_PROPERTY = /^ssl\.(keystore|truststore|key)\./

export interface ListenerTlsOptions extends RenewalPolicy, EndpointUse {
  readonly host: Host
  readonly name: string
  /** `client`: this node does not open the listener, and only connects to it. */
  readonly side: 'client' | 'server'
  /** Follows the dynamic configuration. */
  readonly settings: TlsSettings
  /** The host by which peers reach this listener; undefined if it is not known. */
  advertisedHost(): string | undefined
}

/**
 * Where the node is in its life when it reads the stores again:
 *
 *   waiting   It has no metadata yet, perhaps because of its stores. It takes new ones as a restart would.
 *   loaded    The dynamic configuration of an earlier run replaces the static one, and need not be compatible with it.
 *   running   New stores are used only if they break no connection that works.
 */
export type RenewalPhase = 'waiting' | 'loaded' | 'running'

/** Options that could be read, and are not in use. Time or a change at a peer may make them acceptable. */
interface Candidate {
  readonly options: EndpointOptions
  /** The trust settings that they were loaded from. */
  readonly trust: string
  isBeingChecked: boolean
}

export class ListenerTls {
  readonly #options: ListenerTlsOptions
  #current: EndpointOptions
  /** Cached for the current options, because a trust store may have hundreds of certificates to parse. */
  #expiresAtMs: number | null = null
  /** The fingerprint of the properties and files that were read last, successfully or not. */
  #fingerprint: string
  #candidate: Candidate | null = null
  /** Resolves when the renewals that have begun have ended. */
  #renewals: Promise<void> = Promise.resolve()
  /** The last one logged for this fingerprint. */
  #refusal: string | null = null
  readonly #staticProperties: string
  /** The trust settings of the current options, until the dynamic configuration has been applied once; then null. */
  #startingTrust: string | null

  /** Rejects with TlsConfigError. */
  static async load(options: ListenerTlsOptions): Promise<ListenerTls> {
    const { host, name, side } = options
    const settings = withCurrentFiles(host, options.settings)
    const fingerprint = fingerprintOf(host, settings)
    const first = await loadOptions(host, settings, side)
    const misuses = options.rolesOf(first).flatMap((role) => roleProblem(first[role], role) ?? [])
    const reason = validityProblem(first[side], host.clock.now()) ?? misuses[0]
    if (reason !== undefined) host.logger.warn('peers will refuse the TLS certificate', { listener: name, reason })
    return new ListenerTls(options, first, fingerprint)
  }

  private constructor(options: ListenerTlsOptions, first: EndpointOptions, fingerprint: string) {
    this.#options = options
    this.#current = first
    this.#fingerprint = fingerprint
    this.#staticProperties = propertiesOf(options.settings)
    this.#startingTrust = trustSettingsOf(options.settings)
  }

  readonly clientOptions = (): TlsClientOptions => this.#current.client
  readonly serverOptions = (): TlsServerOptions => this.#current.server

  /** When the first of the certificates in use expires, in epoch milliseconds; null if there is none. */
  readonly expiresAtMs = (): number | null => {
    const { identities, trusted } = this.#current[this.#options.side]
    if (identities.length === 0) return null
    this.#expiresAtMs ??= Math.min(...identities.map(({ chain }) => expiryOf(chain, trusted ?? [])))
    return this.#expiresAtMs
  }

  /** Dynamic trust settings could not be loaded, so the current options may trust an authority that was removed. */
  get hasStaleTrust(): boolean {
    return this.#startingTrust !== null && this.#startingTrust !== trustSettingsOf(this.#options.settings)
  }

  /** Why a renewal with these settings would be refused; null if it would not. */
  async problemWith(settings: TlsSettings): Promise<string | null> {
    const { host, side } = this.#options
    // The previous change may still be being proved, and this one may need it, as a certificate needs its authority.
    await this.#renewals
    try {
      return await this.#problemOf(await loadOptions(host, withCurrentFiles(host, settings), side))
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      return error.message
    }
  }

  /** Loads the stores again if a property or a file has changed, and otherwise checks refused ones again. */
  async renew(phase: RenewalPhase): Promise<void> {
    // The listeners serve next, so the options that an earlier renewal is still loading have to be in use by then.
    if (phase === 'loaded') await this.#renewals
    const renewal = this.#renew(phase)
    this.#renewals = Promise.allSettled([this.#renewals, renewal]).then(() => {})
    await renewal
  }

  async #renew(phase: RenewalPhase): Promise<void> {
    const { host, name, side } = this.#options
    const settings = withCurrentFiles(host, this.#options.settings)
    const fingerprint = fingerprintOf(host, settings)
    const trust = trustSettingsOf(this.#options.settings)
    if (phase !== 'waiting' && !this.hasStaleTrust) this.#startingTrust = null
    if (this.#refusal !== null) host.failures?.repeated(`renewing the TLS stores of ${name}`, this.#refusal)
    if (fingerprint === this.#fingerprint) return this.#tryCandidate(phase)
    this.#fingerprint = fingerprint
    this.#candidate = null
    this.#refusal = null
    try {
      const options = await loadOptions(host, settings, side)
      if (fingerprint !== this.#fingerprint) return
      const isDynamic = phase === 'loaded' && propertiesOf(this.#options.settings) !== this.#staticProperties
      if (isDynamic || this.hasStaleTrust) return this.#use({ options, trust }, phase)
      this.#candidate = { options, trust, isBeingChecked: false }
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      return this.#refuse(error.message)
    }
    await this.#tryCandidate(phase)
  }

  async #tryCandidate(phase: RenewalPhase): Promise<void> {
    const candidate = this.#candidate
    if (candidate === null || candidate.isBeingChecked) return
    candidate.isBeingChecked = true
    const problem = await (phase === 'waiting' ? this.#lapseOf(candidate.options) : this.#problemOf(candidate.options))
    candidate.isBeingChecked = false
    if (candidate !== this.#candidate) return
    if (problem === null) this.#use(candidate, phase)
    else this.#refuse(problem)
  }

  /** Why `next` would replace a certificate that is valid now by one that is not; null if it would not. */
  #lapseOf(next: EndpointOptions): string | null {
    const { host, side } = this.#options
    const nowMs = host.clock.now()
    return validityProblem(this.#current[side], nowMs) === null ? validityProblem(next[side], nowMs) : null
  }

  async #problemOf(next: EndpointOptions): Promise<string | null> {
    const use = this.#options
    const { host, side } = use
    const current = this.#current
    // The operator may allow a change of names, but not one after which the nodes refuse each other.
    const isHostNeeded = use.isBetweenNodes && next.client.verifiesHostName && use.hasOtherNodes()
    const mayLoseHost = !isHostNeeded && (use.allowsSubjectChange || use.allowsAlternativeNameChange)
    const ownHost = mayLoseHost ? undefined : use.advertisedHost()
    return (
      renewalProblem(current[side], next[side], use, host.clock.now()) ??
      (ownHost === undefined ? null : lostHostProblem(current.server, next.server, ownHost)) ??
      validityProblem(next[side], host.clock.now()) ??
      proofProblem(host, use, current, next)
    )
  }

  #refuse(reason: string): void {
    const { host, name } = this.#options
    if (reason === this.#refusal) return
    this.#refusal = reason
    host.logger.error('the TLS renewal failed; the previous settings stay', { listener: name, reason })
  }

  #use({ options: next, trust }: Pick<Candidate, 'options' | 'trust'>, phase: RenewalPhase): void {
    const { host, name, side } = this.#options
    this.#current = next
    this.#expiresAtMs = null
    this.#candidate = null
    this.#refusal = null
    this.#startingTrust = phase === 'waiting' ? trust : null
    const [certificate] = certificatesOf(next[side])
    const details = certificate && {
      subject: subjectOf(certificate.raw),
      expires: certificate.validToDate.toISOString(),
    }
    host.logger.info('TLS settings renewed', { listener: name, ...details })
  }
}

/** Each value is read once, so that the fingerprint and the options come from the same text. */
function withCurrentFiles({ resolveAgain }: Host, settings: TlsSettings): TlsSettings {
  if (resolveAgain === undefined) return settings
  const values = new Map<string, string>()
  const get = (name: string): string | undefined => {
    const atStart = settings.get(name)
    if (atStart === undefined || !STORE_PROPERTY.test(name)) return atStart
    if (!values.has(name)) values.set(name, resolveAgain(settings.keyOf(name), atStart))
    return values.get(name)
  }
  return { get, keyOf: settings.keyOf }
}

const propertiesOf = (settings: TlsSettings): string => JSON.stringify(Object.keys(tlsConfigs).map(settings.get))

function trustSettingsOf(settings: TlsSettings): string {
  return JSON.stringify(['ssl.client.auth', 'ssl.truststore.location', 'ssl.truststore.certificates'].map(settings.get))
}

/** Contents are compared, not modification times: Kubernetes renews a mounted secret by swapping a symbolic link. */
function fingerprintOf(host: Host, settings: TlsSettings): string {
  const hash = createHash('sha256').update(propertiesOf(settings))
  try {
    for (const kind of ['keystore', 'truststore'] as const) hash.update(readStore(host, settings, kind)?.bytes ?? '')
  } catch (error) {
    if (!(error instanceof TlsConfigError)) throw error
    // Loading fails in the same way, and reports it.
    hash.update(error.message)
  }
  return hash.digest('base64')
}
