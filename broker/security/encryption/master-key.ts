// The master key, which wraps the data keys: from a file, or in a transit service. With both, the service wraps and the
// file only unwraps, which is how a cluster moves from one to the other.

import { KEY_SIZE } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { FILE_PREFIX, KEY_FILE, KeyFile } from './key-file.ts'
import { TRANSIT_URL, Transit } from './transit.ts'

const KEY_TEXT = 'milena.encryption.key'

export const hasMasterKey = (config: BrokerConfig): boolean =>
  (config.get(KEY_TEXT) ?? config.get(KEY_FILE) ?? config.get(TRANSIT_URL)) !== null

export class MasterKey {
  readonly isConfigured: boolean
  readonly #file: KeyFile | null
  readonly #transit: Transit | null

  /** Throws KeyUnavailable for settings that cannot work, so that they stop the start. */
  constructor(host: Host, config: BrokerConfig) {
    this.isConfigured = hasMasterKey(config)
    const [text, url] = [config.get(KEY_TEXT), config.get(TRANSIT_URL)]
    const path = text === null ? config.get(KEY_FILE) : KEY_TEXT
    this.#file = path === null ? null : new KeyFile(host, path, text)
    this.#transit = url === null ? null : new Transit(host, config, url)
    if (config.get('milena.encryption.enable') && !this.isConfigured) {
      throw new KeyUnavailable(`milena.encryption.enable=true needs ${KEY_FILE} or ${TRANSIT_URL}`)
    }
  }

  get isRemote(): boolean {
    return this.#transit !== null
  }

  /**
   * `name` is wrapped with the key, so that one wrapped key cannot stand in for another. The result is unwrapped once,
   * since a key that can be wrapped but not unwrapped would lose data at the next start. Rejects with KeyUnavailable.
   */
  async wrap(key: Uint8Array, name: string): Promise<string> {
    const wrapped = await this.#wrap(Buffer.concat([key, Buffer.from(name)]))
    if (Buffer.compare(await this.unwrap(wrapped, name), key) === 0) return wrapped
    throw new KeyUnavailable('the master key does not unwrap what it has wrapped')
  }

  /** Rejects with KeyUnavailable. */
  async unwrap(wrapped: string, name: string): Promise<Uint8Array> {
    const [source, property] = wrapped.startsWith(FILE_PREFIX) ? [this.#file, KEY_FILE] : [this.#transit, TRANSIT_URL]
    if (source === null) throw new KeyUnavailable(`the master key is missing: ${property} is not set`)
    const clear = await source.unwrap(wrapped)
    if (Buffer.from(name).equals(clear.subarray(KEY_SIZE))) return new Uint8Array(clear.subarray(0, KEY_SIZE))
    throw new KeyUnavailable(`the catalog holds another key in the place of ${name}`)
  }

  /** The version that `wrap` would use, as `masterVersionOf` gives it. Rejects with KeyUnavailable. */
  async currentVersion(): Promise<string> {
    return masterVersionOf(await this.#wrap(new Uint8Array(1)))
  }

  async #wrap(clear: Uint8Array): Promise<string> {
    const source = this.#transit ?? this.#file
    if (source === null) throw new KeyUnavailable(`the master key is missing: set ${KEY_FILE} or ${TRANSIT_URL}`)
    return await source.wrap(clear)
  }
}

/** The master key that wrapped this: `file:KEY-ID` or `vault:vN`. */
export function masterVersionOf(wrapped: string): string {
  return wrapped.slice(0, wrapped.lastIndexOf(':'))
}
