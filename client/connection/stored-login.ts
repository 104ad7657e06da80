// A login to a Kafka cluster as plain JSON, which a broker can store. It holds secrets, and names no file.
// broker/security/client-login/ makes one from a Kafka client's properties.

import type { Host } from '../../host/host.ts'
import type { OutgoingRequest } from '../../host/http.ts'
import type { Address } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import type { AwsSources, MskIamLogin } from '../aws/msk-iam.ts'
import { parseBootstrap } from './bootstrap.ts'
import { LoginError } from './login-error.ts'
import { checkedLoginText } from './login-shape.ts'
import { AccessTokens, type ClientCredentials, clientCredentialsForm } from './sasl/access-tokens.ts'
import { Endpoint } from './sasl/endpoint.ts'
import type { SaslClient } from './sasl-login.ts'
import { WireClient, type WireClientOptions } from './wire-client.ts'
import { lazySaslClient, type SaslLogin, withTlsDefaults } from './wire-security.ts'

/** `{}` is a connection without TLS and SASL, and `{ tls: {} }` one that trusts the usual authorities. */
export interface StoredLogin {
  readonly tls?: Partial<TlsClientOptions>
  readonly sasl?: StoredSasl
}

export type StoredSasl = SaslLogin | TokenEndpointLogin | MskIamLogin

export interface TokenEndpointLogin extends ClientCredentials {
  readonly mechanism: 'OAUTHBEARER'
  readonly tokenUrl: string
  /** Each has the form `name=value`. */
  readonly extensions?: readonly string[]
  /** For the token endpoint. */
  readonly tls?: Partial<TlsClientOptions>
}

export interface ConnectOptions extends Pick<WireClientOptions, 'clientId' | 'timeoutMs'> {
  /** Where an IAM login without keys may look for the node's own. The default is nowhere. */
  readonly awsCredentialSources?: AwsSources | undefined
}

const TOKEN_TIMEOUT_MS = 10_000

/** Returns a copy of untrusted input. Throws LoginError. */
export const parseStoredLogin = (value: unknown): StoredLogin => JSON.parse(checkedLoginText(value))

/** One line without secrets, such as `TLS, SCRAM-SHA-512 as ida`. */
export function describeLogin({ tls, sasl }: StoredLogin): string {
  const transport = tls === undefined ? 'plaintext' : tls.identities?.length ? 'TLS with a client certificate' : 'TLS'
  const parts = [transport, tls?.verifiesHostName === false && 'host names not verified', sasl && describeSasl(sasl)]
  return parts.filter(Boolean).join(', ')
}

function describeSasl(sasl: StoredSasl): string {
  if ('user' in sasl) return `${sasl.mechanism} ${sasl.isToken ? 'with a delegation token' : `as ${sasl.user}`}`
  if ('token' in sasl) return 'OAUTHBEARER with a fixed token'
  if ('tokenUrl' in sasl) return `OAUTHBEARER as ${sasl.clientId} of ${new URL(sasl.tokenUrl).origin}`
  return `AWS_MSK_IAM${sasl.role ? ` as ${sasl.role.arn}` : ''} with ${sasl.keys ? 'stored keys' : "the node's keys"}`
}

/**
 * The client connects at its first request, and logs in again before a session expires. The caller closes it.
 * Rejects with LoginError.
 */
export async function connectWith(
  host: Host,
  bootstrap: readonly string[],
  login: StoredLogin,
  { awsCredentialSources = [], ...options }: ConnectOptions = {},
): Promise<WireClient> {
  const addresses = parseBootstrap(bootstrap.join())
  if (addresses === null) throw new LoginError('a bootstrap address must have the form HOST:PORT')
  const tls = login.tls && (await usableTls(host, login.tls))
  const sasl = login.sasl && (await saslClientOf(host, addresses, login.sasl, awsCredentialSources))
  return new WireClient(host, { ...options, bootstrap: addresses, security: { tls, sasl } })
}

/** Rejects with LoginError. */
export async function saslClientOf(
  host: Host,
  bootstrap: readonly Address[],
  sasl: StoredSasl,
  awsSources: AwsSources,
): Promise<SaslClient> {
  if (sasl.mechanism === 'AWS_MSK_IAM') {
    return (await import('../aws/msk-iam.ts')).mskIamClient(host, bootstrap, sasl, awsSources)
  }
  if (!('tokenUrl' in sasl)) return lazySaslClient(host, sasl)
  const tls = sasl.tls && (await usableTls(host, sasl.tls))
  const sendWithTls = tls && ((request: OutgoingRequest) => host.http.send({ ...request, tls }))
  const endpoint = new Endpoint(host, new URL(sasl.tokenUrl), { timeoutMs: TOKEN_TIMEOUT_MS, sendWithTls })
  return new AccessTokens(host, endpoint, async () => clientCredentialsForm(sasl)).saslClient(sasl.extensions)
}

async function usableTls({ network }: Host, given: Partial<TlsClientOptions>): Promise<TlsClientOptions> {
  const options = withTlsDefaults(given)
  const problem = await network.checkTls(options)
  if (problem !== null) throw new LoginError(`the TLS settings cannot be used: ${problem}`)
  return options
}
