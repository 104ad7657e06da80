// The TLS options of one listener, for the connections that it accepts and for those that this node opens to the same
// listener of other nodes. A renewal affects new connections only, and one that fails leaves the options as they are.

import { createHash } from 'node:crypto'
import type { Host } from '../../../host/host.ts'
import { tlsConfigs } from '../../config/tables/tls.ts'
import { subjectOf } from './distinguished-name.ts'
import { checked, type EndpointOptions, readOptions } from './load-options.ts'
import { certificatesOf, type RenewalPolicy, renewalProblem, validityProblem } from './renewal-checks.ts'
import { TlsConfigError, type TlsSettings } from './settings.ts'
import { readStore } from './stores/read-stores.ts'

export interface ListenerTlsOptions extends RenewalPolicy {
  readonly host: Host
  readonly name: string
  /** `client`: this node does not open the listener, and only connects to it. */
  readonly side: 'client' | 'server'
  /** Follows the dynamic configuration. */
  readonly settings: TlsSettings
}

export class ListenerTls {
  readonly #options: ListenerTlsOptions
  #current: EndpointOptions
  /** Of the properties and files that were read last, successfully or not. */
  #fingerprint: string
  /** Options that were refused only because of the time; a certificate may be issued ahead of its validity. */
  #awaitingValidity: EndpointOptions | null = null
  /** The trust settings of the properties, until the dynamic configuration has been applied once; then null. */
  #staticTrust: string | null

  /** Rejects with TlsConfigError. */
  static async load(options: ListenerTlsOptions): Promise<ListenerTls> {
    const { host, name, settings, side } = options
    const fingerprint = fingerprintOf(options)
    const first = await checked(host, readOptions(host, settings, side))
    const problem = validityProblem(first, host.clock.now())
    if (problem !== null) host.logger.warn('peers will refuse the TLS certificate', { listener: name, reason: problem })
    return new ListenerTls(options, first, fingerprint)
  }

  private constructor(options: ListenerTlsOptions, first: EndpointOptions, fingerprint: string) {
    this.#options = options
    this.#current = first
    this.#fingerprint = fingerprint
    this.#staticTrust = trustSettingsOf(options)
  }

  readonly current = (): EndpointOptions => this.#current

  /** Dynamic trust settings could not be loaded, so the current options may trust an authority that was removed. */
  get hasStaleTrust(): boolean {
    return this.#staticTrust !== null && this.#staticTrust !== trustSettingsOf(this.#options)
  }

  /** Why a renewal with these settings would be refused; null if it would not. */
  problemWith(settings: TlsSettings): string | null {
    const { host, side } = this.#options
    try {
      const next = readOptions(host, settings, side)
      return renewalProblem(this.#current, next, this.#options) ?? validityProblem(next, host.clock.now())
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      return error.message
    }
  }

  /**
   * Loads the stores again if a property or a file has changed. `isStarting`: the dynamic configuration of an earlier
   * run replaces the static one, and need not be compatible with it.
   */
  async renew(isStarting: boolean): Promise<void> {
    const { host, name, settings, side } = this.#options
    const fingerprint = fingerprintOf(this.#options)
    const waiting = this.#awaitingValidity
    const hasBecomeValid = waiting !== null && validityProblem(waiting, host.clock.now()) === null
    if (!this.hasStaleTrust) this.#staticTrust = null
    if (fingerprint === this.#fingerprint && !hasBecomeValid) return
    this.#fingerprint = fingerprint
    this.#awaitingValidity = null
    try {
      const next = await checked(host, readOptions(host, settings, side))
      if (fingerprint === this.#fingerprint) this.#replace(next, isStarting || this.hasStaleTrust)
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      host.logger.error('the TLS renewal failed; the previous settings stay', { listener: name, reason: error.message })
    }
  }

  #replace(next: EndpointOptions, isStarting: boolean): void {
    const { host, name } = this.#options
    const incompatible = isStarting ? null : renewalProblem(this.#current, next, this.#options)
    if (incompatible !== null) throw new TlsConfigError(incompatible)
    const invalid = isStarting ? null : validityProblem(next, host.clock.now())
    if (invalid !== null) {
      this.#awaitingValidity = next
      throw new TlsConfigError(invalid)
    }
    this.#current = next
    this.#staticTrust = null
    const [certificate] = certificatesOf(next)
    const details = certificate && {
      subject: subjectOf(certificate.raw),
      expires: certificate.validToDate.toISOString(),
    }
    host.logger.info('TLS settings renewed', { listener: name, ...details })
  }
}

function trustSettingsOf({ settings }: ListenerTlsOptions): string {
  return JSON.stringify(['ssl.client.auth', 'ssl.truststore.location', 'ssl.truststore.certificates'].map(settings.get))
}

/** Contents are compared, not modification times: Kubernetes renews a mounted secret by swapping a symbolic link. */
function fingerprintOf({ host, settings }: ListenerTlsOptions): string {
  const hash = createHash('sha256').update(JSON.stringify(Object.keys(tlsConfigs).map(settings.get)))
  for (const kind of ['keystore', 'truststore'] as const) {
    try {
      hash.update(readStore(host, settings, kind)?.bytes ?? '')
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      // Loading fails in the same way, and reports it.
      hash.update(error.message)
    }
  }
  return hash.digest('base64')
}
