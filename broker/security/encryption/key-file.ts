// Master keys in a file: one on each line, as 32 bytes in base64. The first wraps, and all unwrap. The file is read at
// each use, so it can be edited while the broker runs.
//
//   wrapped   "file:" KEY-ID ":" base64(nonce, ciphertext, tag)      KEY-ID: 8 bytes of an HMAC under the key, in hex

import { createHmac } from 'node:crypto'
import { decrypt, encrypt } from '../../../host/aes-gcm.ts'
import type { Host } from '../../../host/host.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import { readSmallFile } from './small-file.ts'

export const KEY_FILE = 'milena.encryption.key.file'
export const FILE_PREFIX = 'file:'

const KEY_PATTERN = /^[A-Za-z0-9+/]{43}=?$/

export class KeyFile {
  readonly #host: Host
  readonly #path: string
  readonly #text: string | null

  /** With `text` no file is read, and `path` only names it. Throws KeyUnavailable if the keys cannot be used. */
  constructor(host: Host, path: string, text: string | null = null) {
    this.#host = host
    this.#path = path
    this.#text = text
    this.#read()
  }

  wrap(clear: Uint8Array): string {
    const key = this.#read()[0]!
    const label = labelOf(key)
    return `${label}${encrypt(key, clear, label, this.#host.random)}`
  }

  unwrap(wrapped: string): Uint8Array {
    const label = wrapped.slice(0, wrapped.lastIndexOf(':') + 1)
    const keys = this.#read()
    const key = keys.find((one) => labelOf(one) === label)
    if (key === undefined) {
      const held = keys.map((one) => idOf(labelOf(one))).join(', ')
      throw new KeyUnavailable(`wrong master key: ${idOf(label)} is needed, and ${KEY_FILE} holds ${held}`)
    }
    const clear = decrypt(key, wrapped.slice(label.length), label)
    if (clear === null) throw new KeyUnavailable('a wrapped key in the catalog is damaged')
    return clear
  }

  #read(): Buffer[] {
    const keys = keyLines(this.#path, this.#text ?? readSmallFile(this.#host, KEY_FILE, this.#path))
    if (keys.length === 0) throw new KeyUnavailable(`${KEY_FILE}: ${this.#path} holds no key`)
    return keys
  }
}

/** Throws KeyUnavailable. */
export function keyLines(path: string, text: string): Buffer[] {
  return text.split('\n').flatMap((written, index) => {
    const line = written.trim()
    if (line === '' || line.startsWith('#')) return []
    if (KEY_PATTERN.test(line)) return [Buffer.from(line, 'base64')]
    const remedy = 'make one with `openssl rand -base64 32`'
    throw new KeyUnavailable(`${KEY_FILE}: line ${index + 1} of ${path} is not 32 bytes in base64; ${remedy}`)
  })
}

export function labelOf(key: Uint8Array): string {
  return `${FILE_PREFIX}${createHmac('sha256', key).update('milena/master-key-id').digest('hex').slice(0, 16)}:`
}

const idOf = (label: string): string => label.slice(FILE_PREFIX.length, -1)
