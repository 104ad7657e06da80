// The hash functions and keys of SCRAM (RFC 5802, RFC 7677). As in Kafka, passwords are UTF-8 without SASLprep.
//
//   password ─PBKDF2(salt, iterations)─► salted password ─┬─HMAC "Client Key"─► client key ─hash─► stored key
//                                                         └─HMAC "Server Key"─► server key

import { createHash, createHmac, hash as digestOnce, pbkdf2, pbkdf2Sync, timingSafeEqual } from 'node:crypto'
import type { Host } from '../../../host/host.ts'

export interface ScramHash {
  readonly name: 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  /** The mechanism's number in requests and metadata records. */
  readonly id: number
  readonly digest: string
  /** Bytes of a digest. */
  readonly size: number
}

export const SCRAM_HASHES: readonly ScramHash[] = [
  { name: 'SCRAM-SHA-256', id: 1, digest: 'sha256', size: 32 },
  { name: 'SCRAM-SHA-512', id: 2, digest: 'sha512', size: 64 },
]

export const MIN_ITERATIONS = 4096
export const MAX_ITERATIONS = 16_384
export const SALT_SIZE = 24

export interface Salting {
  readonly salt: Uint8Array
  readonly iterations: number
}

/** What a server knows of a password. */
export interface ScramCredential extends Salting {
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
}

export function hmac({ digest }: ScramHash, key: Uint8Array, text: string): Buffer {
  return createHmac(digest, key).update(text).digest()
}

export function storedKeyOf({ digest }: ScramHash, clientKey: Uint8Array): Buffer {
  return createHash(digest).update(clientKey).digest()
}

export const clientKeyOf = (hash: ScramHash, saltedPassword: Uint8Array): Buffer =>
  hmac(hash, saltedPassword, 'Client Key')

export function keysOf(hash: ScramHash, saltedPassword: Uint8Array) {
  return {
    storedKey: storedKeyOf(hash, clientKeyOf(hash, saltedPassword)),
    serverKey: hmac(hash, saltedPassword, 'Server Key'),
  }
}

/** Blocks for milliseconds: only for a node that does not serve yet. */
export function saltPasswordSync(hash: ScramHash, password: string, { salt, iterations }: Salting): Uint8Array {
  return pbkdf2Sync(password, salt, iterations, hash.size, hash.digest)
}

/** Runs in the thread pool. */
export function saltPassword(
  { offload }: Pick<Host, 'offload'>,
  hash: ScramHash,
  password: string,
  salting: Salting,
): Promise<Uint8Array> {
  const inPool = () =>
    new Promise<Uint8Array>((resolve, reject) => {
      const done = (error: Error | null, key: Uint8Array) => (error === null ? resolve(key) : reject(error))
      pbkdf2(password, salting.salt, salting.iterations, hash.size, hash.digest, done)
    })
  return offload(inPool, () => saltPasswordSync(hash, password, salting))
}

/** Compares digests, so that the time depends neither on where the values differ nor on whether their lengths do. */
export function isSameSecret(a: Uint8Array | string, b: Uint8Array | string): boolean {
  const digest = (value: Uint8Array | string) => digestOnce('sha256', value, 'buffer')
  return timingSafeEqual(digest(a), digest(b))
}
