// The service's certificate authority, which is made for the first instance that needs TLS and kept in the catalog.

import { readConfigFile } from '../../../host/config-file.ts'
import { ABSENT, catalogKind, put } from '../../catalog/entries.ts'
import { type Issued, newAuthority, newServerCertificate } from '../../security/tls/issue.ts'
import type { Services } from '../../services.ts'
import { readSecret, storeSecret } from '../identity/stored-secrets.ts'

/** `key` is as stored-secrets.ts encodes it. */
const AUTHORITIES = catalogKind<Issued>('instance-authority')
const NAME = 'default'
const CONTEXT = `${AUTHORITIES.name}/${NAME}`
const MAX_FILE_SIZE = 1024 * 1024

export class Authority {
  readonly #services: Services
  /** By the names that they certify. Their keys never reach a disk. */
  readonly #servers = new Map<string, Promise<Issued>>()

  constructor(services: Services) {
    this.#services = services
  }

  /** In PEM. */
  async certificate(): Promise<string> {
    return (await this.#stored()).certificate
  }

  /** What clients have to trust, in PEM; null if the operator's certificates come from a public authority. */
  async certificateForClients(): Promise<string | null> {
    const { config, host } = this.#services
    if (config.get('milena.instances.ssl.keystore.location') === null) return await this.certificate()
    const path = config.get('milena.instances.ssl.authority.location')
    if (path === null) return null
    // Only the certificates, in case the file also holds a key.
    const text = readConfigFile(host, path, MAX_FILE_SIZE).toString()
    return (text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).join('\n')
  }

  /** The brokers of a node share one certificate, since it names only their hosts. */
  forServer(names: readonly string[]): Promise<Issued> {
    const id = names.join()
    const issued = this.#servers.get(id) ?? this.#issue(names)
    this.#servers.set(id, issued)
    issued.catch(() => this.#servers.delete(id))
    return issued
  }

  async #issue(names: readonly string[]): Promise<Issued> {
    const { certificate, key } = await this.#stored()
    const authority = { certificate, key: await readSecret(this.#services, key, CONTEXT) }
    return await newServerCertificate(this.#services.host, authority, names)
  }

  async #stored(): Promise<Issued> {
    const { catalog, host, clusterId } = this.#services
    const find = () => catalog.get(AUTHORITIES, NAME)?.value
    if (find() === undefined) await catalog.sync()
    if (find() === undefined) {
      const { certificate, key } = await newAuthority(host, `Milena instances ${clusterId}`)
      const stored = { certificate, key: await storeSecret(this.#services, key, CONTEXT) }
      // After a conflict the view holds the authority of the node that was first.
      await catalog.write([put(AUTHORITIES, NAME, stored, ABSENT)])
    }
    return find()!
  }
}
