// The logins that every client attempts. Each case produces its own name to one topic, which only `alice` may write.
//
// A client's program reads cases as lines of tab-separated `key=value` fields, attempts them concurrently, and prints
// `accepted NAME` or `refused NAME REASON` for each.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Authority, type Credentials, EXPIRED } from '../../harness/certificates.ts'
import type { SigningKey } from '../../harness/identity-provider.ts'

export const TOPIC = 'logins'
export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
/** Of the listener BRIEF. */
export const SESSION_MS = 3000

/** By listener name. */
export type Ports = Readonly<Record<'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL' | 'BRIEF' | 'CONTROLLER', number>>

export interface Login {
  readonly name: string
  readonly isValid: boolean
  readonly protocol: 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'
  readonly port: number
  /** The path of the trusted authority's certificate. */
  readonly trusted: string
  /** The path of the client's key and certificate. */
  readonly identity?: string
  readonly mechanism?: string
  readonly user?: string
  /** For OAUTHBEARER, the path of a file with the access token. */
  readonly password?: string
  /** The user is a delegation token. */
  readonly isToken?: true
  /** The client produces so many times, half a second apart. */
  readonly count: number
  readonly timeoutMs: number
}

export interface Secrets {
  readonly directory: string
  readonly authority: Authority
  readonly signingKey: SigningKey
  readonly token: { readonly tokenId: string; readonly hmac: Uint8Array }
}

export function writePem(directory: string, name: string, { key, chain }: Credentials): string {
  return write(directory, `${name}.pem`, key + chain)
}

export function write(directory: string, name: string, text: string): string {
  const path = join(directory, name)
  writeFileSync(path, text)
  return path
}

export function logins(ports: Ports, { directory, authority, signingKey, token }: Secrets): Login[] {
  const common = { trusted: write(directory, 'authority.pem', authority.certificate), count: 1, timeoutMs: 120_000 }
  const valid = { ...common, isValid: true }
  const wrong = { ...common, isValid: false }
  // Some clients take these refusals for a lost connection, and try again until their time is up.
  const retried = { ...wrong, timeoutMs: 4000 }
  const ssl = { protocol: 'SSL', port: ports.SSL } as const
  const certificate = (name: string, credentials: Credentials) => ({
    ...ssl,
    name: `SSL/${name}`,
    identity: writePem(directory, name, credentials),
  })
  const all: Login[] = [
    { ...valid, ...certificate('certificate', authority.issue('CN=alice')) },
    { ...retried, ...certificate('expired-certificate', authority.issue('CN=alice', { validity: EXPIRED })) },
    { ...retried, ...certificate('foreign-certificate', new Authority().issue('CN=alice')) },
    { ...retried, ...ssl, name: 'SSL/no-certificate' },
    { ...wrong, ...certificate('denied-by-acl', authority.issue('CN=bob')) },
  ]
  for (const protocol of ['SASL_PLAINTEXT', 'SASL_SSL'] as const) {
    const by = (mechanism: string, name: string) => ({
      protocol,
      port: ports[protocol],
      mechanism,
      name: `${protocol}/${mechanism}/${name}`,
    })
    const bearer = (name: string, jwt: string) => ({
      ...by('OAUTHBEARER', name),
      password: write(directory, name, jwt),
    })
    for (const mechanism of MECHANISMS.filter((name) => name !== 'OAUTHBEARER')) {
      all.push({ ...valid, ...by(mechanism, 'password'), user: 'alice', password: 'alice-secret' })
      all.push({ ...wrong, ...by(mechanism, 'wrong-password'), user: 'alice', password: 'bob-secret' })
    }
    const password = Buffer.from(token.hmac).toString('base64')
    all.push(
      { ...wrong, ...by('PLAIN', 'denied-by-acl'), user: 'bob', password: 'bob-secret' },
      { ...valid, ...by('SCRAM-SHA-256', 'delegation-token'), user: token.tokenId, password, isToken: true },
      { ...valid, ...bearer('access-token', signingKey.token('alice')) },
      { ...retried, ...bearer('wrong-audience', signingKey.token('alice', { aud: 'elsewhere' })) },
      { ...retried, ...bearer('alg-none', signingKey.token('alice', {}, 'none')) },
    )
  }
  const brief = { protocol: 'SASL_SSL', port: ports.BRIEF, mechanism: 'SCRAM-SHA-512', count: 10 } as const
  return [...all, { ...valid, ...brief, name: 'reauthentication', user: 'alice', password: 'alice-secret' }]
}

export const lineOf = (login: Login): string =>
  Object.entries({ ...login, topic: TOPIC })
    .map(([key, value]) => `${key}=${value}`)
    .join('\t')
