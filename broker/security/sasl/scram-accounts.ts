// Who may log in by SCRAM: the users and the delegation tokens of the metadata image.

import {
  keysOf,
  MIN_ITERATIONS,
  type ScramCredential,
  type ScramHash,
  saltPassword,
} from '../../../client/connection/sasl/scram-keys.ts'
import { base64 } from '../../../client/connection/sasl/scram-messages.ts'
import type { Host } from '../../../host/host.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { NO_GROUPS, UNKNOWN_GROUPS } from '../../../protocol/acl.ts'
import type { DelegationTokenRecord } from '../../../protocol/messages/metadata-log/security.ts'
import { hasExpired, hmacOf } from '../../metadata/delegation-tokens.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { scramKey, tokenKey } from '../../metadata/keyed-records.ts'
import type { JaasEntry } from './jaas.ts'
import type { FindAccount } from './scram-server.ts'

/**
 * `tokenSecret`: null if delegation tokens are off. `outlivesPassword`: whether a user's sessions go on after a change
 * of the password.
 */
export function scramAccounts(
  host: Host,
  image: () => MetadataImage,
  tokenSecret: string | null,
  outlivesPassword: (user: string) => boolean = () => false,
): FindAccount {
  /** By mechanism id. A token's password is hashed at its first login, and the result goes with its record. */
  const derived = new WeakMap<DelegationTokenRecord, Promise<ScramCredential>[]>()

  async function derive(hash: ScramHash, secret: string, token: DelegationTokenRecord): Promise<ScramCredential> {
    // The id is random, so it serves as the salt, which then survives a renewal in the middle of a login.
    const salting = { salt: Buffer.from(token.tokenId), iterations: MIN_ITERATIONS }
    const saltedPassword = await saltPassword(host, hash, base64(hmacOf(secret, token)), salting)
    return { ...salting, ...keysOf(hash, saltedPassword) }
  }

  return async (hash, name, isToken) => {
    const key = isToken ? tokenKey(name) : scramKey(hash.id, name)
    const record = image().keyedRecords.get(key)
    if (record?.type === 'UserScramCredentialRecord') {
      const isWithdrawn = (): boolean => {
        const current = image().keyedRecords.get(key)
        if (current === record) return false
        if (current?.type !== 'UserScramCredentialRecord') return true
        // A snapshot brings the same credential as a new record.
        return Buffer.compare(current.value.storedKey, record.value.storedKey) !== 0 && !outlivesPassword(name)
      }
      return { credential: record.value, identity: { principal: `User:${name}`, groups: NO_GROUPS, isWithdrawn } }
    }
    if (record?.type !== 'DelegationTokenRecord' || tokenSecret === null) return null
    const token = record.value
    if (hasExpired(token, host.clock.now())) return null
    const credentials = derived.get(token) ?? []
    derived.set(token, credentials)
    const credential = credentials[hash.id] ?? derive(hash, tokenSecret, token)
    credentials[hash.id] = credential
    const expiresAtMs = Number(token.expirationTimestamp)
    const isWithdrawn = (): boolean => {
      const current = image().keyedRecords.get(key)
      return current?.type !== 'DelegationTokenRecord' || hasExpired(current.value, host.clock.now())
    }
    return {
      credential: await credential,
      // A delegation token outlives its owner's login, and the owner's groups may have changed since.
      identity: {
        principal: token.owner,
        groups: UNKNOWN_GROUPS,
        isTokenAuthenticated: true,
        expiresAtMs,
        isWithdrawn,
      },
    }
  }
}

/** The accounts with which a node itself logs in. */
export function configuredAccounts(host: Host, entries: readonly JaasEntry[]): FindAccount {
  const derived = new Map<string, Promise<ScramCredential>>()
  return async (hash, name, isToken) => {
    const password = entries.find(({ options }) => options.get('username') === name)?.options.get('password')
    if (isToken || !password) return null
    const credential = derived.getOrInsertComputed(scramKey(hash.id, name), async () => {
      const salting = { salt: Buffer.from(randomUuid(host.random)), iterations: MIN_ITERATIONS }
      return { ...salting, ...keysOf(hash, await saltPassword(host, hash, password, salting)) }
    })
    return { credential: await credential, identity: { principal: `User:${name}`, groups: NO_GROUPS } }
  }
}
