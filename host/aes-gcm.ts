// AES-256-GCM for values in memory: nonce (12 bytes), ciphertext and tag (16 bytes), as bytes or in base64.

import { createCipheriv, createDecipheriv } from 'node:crypto'
import type { Random } from './host.ts'

export const ALGORITHM = 'aes-256-gcm'
export const KEY_SIZE = 32
const TAG_SIZE = 16
export const NONCE_SIZE = 12

/** `context` is authenticated, and must be given again to `decrypt`. */
export function encrypt(key: Uint8Array, clear: Uint8Array, context: string, random: Random): string {
  return encryptBytes(key, [clear], context, random).toString('base64')
}

export function encryptBytes(key: Uint8Array, parts: readonly Uint8Array[], context: string, random: Random): Buffer {
  const nonce = random.fill(new Uint8Array(NONCE_SIZE))
  const cipher = createCipheriv(ALGORITHM, key, nonce).setAAD(Buffer.from(context))
  return Buffer.concat([nonce, ...parts.map((part) => cipher.update(part)), cipher.final(), cipher.getAuthTag()])
}

/** null if the text was changed, or was made with another key or context. */
export function decrypt(key: Uint8Array, text: string, context: string): Buffer | null {
  return decryptBytes(key, Buffer.from(text, 'base64'), context)
}

export function decryptBytes(key: Uint8Array, bytes: Uint8Array, context: string): Buffer | null {
  if (bytes.length < NONCE_SIZE + TAG_SIZE) return null
  const decipher = createDecipheriv(ALGORITHM, key, bytes.subarray(0, NONCE_SIZE))
  decipher.setAAD(Buffer.from(context)).setAuthTag(bytes.subarray(-TAG_SIZE))
  const clear = decipher.update(bytes.subarray(NONCE_SIZE, -TAG_SIZE))
  return isAuthentic(decipher) ? clear : null
}

/** Node reports a wrong tag only by an exception from `final`. */
export function isAuthentic(decipher: { final(): unknown }): boolean {
  try {
    decipher.final()
    return true
  } catch {
    return false
  }
}
