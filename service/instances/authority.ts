// The service's certificate authority, which is made for the first instance that needs TLS and kept in the catalog.
//
// A rotation announces the next authority before it issues anything, so that clients can come to trust it:
//
//                 rotate               end of the overlap        a minute later
//   issues    A     │    A                   │    B                   │    B
//   trusted   A     │    A and B             │    B and A             │    B

import type { ServicePort } from '../../broker/api/service-port.ts'
import { readSecret, storeSecret } from '../../broker/api/service-port.ts'
import { ABSENT, catalogKind, type Entry, put } from '../../broker/coordinator/catalog/entries.ts'
import { readConfigFile } from '../../host/config-file.ts'
import type { ActiveCaller } from '../caller.ts'
import {
  hasMisencodedName,
  type Issued,
  newAuthority,
  newServerCertificate,
  reencodedAuthority,
} from './certificates.ts'

/** Each `key` is as stored-secrets.ts encodes it. */
export interface Authorities extends Issued {
  readonly format?: 2
  /** Takes over at `fromMs`. */
  readonly next?: (Issued & { readonly fromMs: number }) | undefined
  /** Trusted until every broker has had time to change its certificate. */
  readonly previous?: { readonly certificate: string; readonly untilMs: number } | undefined
}

export const AUTHORITIES = catalogKind<Authorities>('instance-authority')
const NAME = 'default'
const CONTEXT = `${AUTHORITIES.name}/${NAME}`
const MAX_FILE_SIZE = 1024 * 1024
const CHANGEOVER_MS = 60_000

/** In PEM, beginning with the one that issues. */
export const bundleOf = ({ certificate, next, previous }: Authorities): string =>
  certificate + (next?.certificate ?? '') + (previous?.certificate ?? '')

export class Authority {
  readonly #services: ServicePort
  /** By the names that they certify. Their keys never reach a disk. */
  readonly #servers = new Map<string, { readonly issuer: string; readonly issued: Promise<Issued> }>()

  constructor(services: ServicePort) {
    this.#services = services
  }

  /** The authorities to trust, in PEM. */
  async certificate(): Promise<string> {
    return bundleOf(await this.current())
  }

  /** Resolves to a function that gives the authorities to trust at the time of each call. */
  async trust(): Promise<() => string> {
    const first = await this.current()
    return () => bundleOf(this.#entry()?.value ?? first)
  }

  /** Whether brokers show clients a certificate of this authority, and not the operator's. */
  get servesClients(): boolean {
    return this.#services.config.get('milena.instances.ssl.keystore.location') === null
  }

  /** What clients have to trust, in PEM; null if the operator's certificates come from a public authority. */
  async certificateForClients(): Promise<string | null> {
    const { config, host } = this.#services
    if (this.servesClients) return await this.certificate()
    const path = config.get('milena.instances.ssl.authority.location')
    if (path === null) return null
    // Only the certificates, in case the file also holds a key.
    const text = readConfigFile(host, path, MAX_FILE_SIZE).toString()
    return (text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).join('\n')
  }

  /** The brokers of a node share one certificate, since it names only their hosts. */
  async forServer(names: readonly string[]): Promise<Issued> {
    const authority = await this.current()
    const id = names.join()
    const known = this.#servers.get(id)
    if (known?.issuer === authority.certificate) return await known.issued
    const issued = this.#opened(authority).then((issuer) => newServerCertificate(this.#services.host, issuer, names))
    this.#servers.set(id, { issuer: authority.certificate, issued })
    issued.catch(() => this.#servers.delete(id))
    return await issued
  }

  /** Creates the first authority, and takes the steps of a rotation that are due. */
  async current(): Promise<Authorities> {
    return (await this.#settled()).value
  }

  /** When the next step of a rotation is due; null without one. */
  get dueAtMs(): number | null {
    const { next, previous } = this.#entry()?.value ?? {}
    return next || previous ? Math.min(next?.fromMs ?? Infinity, previous?.untilMs ?? Infinity) : null
  }

  /** With an overlap of 0, all earlier authorities end at once. Otherwise it fails while a rotation is under way. */
  async rotate(caller: ActiveCaller, overlapMs: number): Promise<boolean> {
    const { catalog, host } = this.#services
    const fresh = await this.#create(` ${Buffer.from(host.random.fill(new Uint8Array(4))).toString('hex')}`)
    await catalog.sync()
    return await this.#change(caller, (stored) => {
      if (overlapMs === 0) return fresh
      return stored.next ? null : { ...stored, next: { ...fresh, fromMs: host.clock.now() + overlapMs } }
    })
  }

  /** Ends the overlap now. Resolves to false if there is none. */
  async finishRotation(caller: ActiveCaller): Promise<boolean> {
    await this.#services.catalog.sync()
    return await this.#change(caller, (stored) => (stored.next ? this.#promoted(stored, stored.next) : null))
  }

  async #change(caller: ActiveCaller, plan: (stored: Authorities) => Authorities | null): Promise<boolean> {
    for (;;) {
      const { value, revision } = await this.#settled()
      caller.confirm()
      const changed = plan(value)
      if (changed === null) return false
      if (await this.#write(changed, revision)) return true
    }
  }

  /** Any node may write a step. After a conflict its view holds the write of the node that was first. */
  async #settled(): Promise<Entry<Authorities>> {
    if (this.#entry() === undefined) await this.#services.catalog.sync()
    for (;;) {
      const entry = this.#entry()
      const changed = entry === undefined ? await this.#create('') : await this.#nextStep(entry.value)
      if (changed === null) return entry!
      await this.#write(changed, entry?.revision ?? ABSENT)
    }
  }

  async #nextStep(stored: Authorities): Promise<Authorities | null> {
    const { next, previous } = stored
    const nowMs = this.#services.host.clock.now()
    if (next !== undefined && nowMs >= next.fromMs) return this.#promoted(stored, next)
    if (previous !== undefined && nowMs >= previous.untilMs) return { ...stored, previous: undefined }
    if (!hasMisencodedName(stored.certificate)) return null
    return { ...stored, certificate: reencodedAuthority(await this.#opened(stored)) }
  }

  #promoted(old: Issued, { certificate, key }: Issued): Authorities {
    const untilMs = this.#services.host.clock.now() + CHANGEOVER_MS
    return { certificate, key, previous: { certificate: old.certificate, untilMs } }
  }

  /** The suffix keeps the names in a bundle apart, since some clients try only the first that matches. */
  async #create(suffix: string): Promise<Issued> {
    const { host, clusterId } = this.#services
    const { certificate, key } = await newAuthority(host, `Milena instances ${clusterId}${suffix}`)
    return { certificate, key: await storeSecret(this.#services, key, CONTEXT) }
  }

  async #opened({ certificate, key }: Issued): Promise<Issued> {
    return { certificate, key: await readSecret(this.#services, key, CONTEXT) }
  }

  #entry(): Entry<Authorities> | undefined {
    return this.#services.catalog.get(AUTHORITIES, NAME)
  }

  #write(value: Authorities, revision: number): Promise<boolean> {
    return this.#services.catalog.write([put(AUTHORITIES, NAME, { ...value, format: 2 }, revision)])
  }
}
