// Seals values that are kept in the catalog and must not be on disk in the clear, such as secret access keys.
//
//   sealed   "sealed:" FORMAT ":" KEY-VERSION ":" base64(nonce, ciphertext, tag)

import { decrypt, encrypt } from '../../../host/aes-gcm.ts'
import type { Random } from '../../../host/host.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import type { KeyRing } from './key-ring.ts'

const SEALED = /^(sealed:1:(\d{1,10}):)([A-Za-z0-9+/=]+)$/

export class Secrets {
  readonly #ring: KeyRing
  readonly #random: Random

  constructor(ring: KeyRing, random: Random) {
    this.#ring = ring
    this.#random = random
  }

  /**
   * `context` names the secret's place, such as its entry's kind and key, so that it cannot be moved to another.
   * @throws {KeyUnavailable} there is no usable master key, or the catalog is unavailable.
   */
  async seal(secret: string, context: string): Promise<string> {
    if (!this.#ring.hasKey) await this.#ring.load()
    const version = this.#ring.currentVersion
    const prefix = `sealed:1:${version}:`
    return prefix + encrypt(this.#ring.keyOf(version), Buffer.from(secret), prefix + context, this.#random)
  }

  /** @throws {KeyUnavailable} as `seal`; or the text was changed, or has another context or a later format. */
  async open(sealed: string, context: string): Promise<string> {
    const [, prefix, version, text] = SEALED.exec(sealed) ?? []
    if (text === undefined) throw new KeyUnavailable(`the secret of ${context} is not sealed in format 1`)
    if (!this.#ring.hasKey) await this.#ring.load()
    const secret = decrypt(this.#ring.keyOf(Number(version)), text, prefix + context)
    if (secret === null) throw new KeyUnavailable(`the secret of ${context} was changed, or belongs elsewhere`)
    return secret.toString()
  }
}
