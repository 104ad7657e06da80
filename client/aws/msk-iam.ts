// Logs in to Amazon MSK with IAM: OAUTHBEARER with a presigned URL as the token, which is signed anew for each login.
// Source: aws-msk-iam-sasl-signer-python, and IAMOAuthBearerLoginCallbackHandler of aws-msk-iam-auth.

import { type Address, NetworkError } from '../../host/network.ts'
import { StoreError } from '../../host/object-store.ts'
import { LoginError } from '../connection/login-error.ts'
import { oauthBearerClient } from '../connection/sasl/client.ts'
import { type SaslClient, SaslClientError } from '../connection/sasl-login.ts'
import {
  assumeRole,
  CREDENTIAL_SOURCES,
  CredentialChain,
  type Credentials,
  type CredentialsHost,
  type Role,
} from './credentials.ts'
import { ALGORITHM, formatTime, percentEncode, sha256Hex, signatureOf } from './signature-v4.ts'

export interface MskIamLogin {
  readonly mechanism: 'AWS_MSK_IAM'
  /** For brokers whose names do not have the region in them. */
  readonly region?: string | undefined
  /** Absent: those of the machine that connects. */
  readonly keys?: Omit<Credentials, 'expiresAtMs'> | undefined
  /** A profile in the AWS files of the machine that connects. */
  readonly profile?: string | undefined
  /** Is assumed with the keys. */
  readonly role?: Role | undefined
}

/** Where a machine's own credentials may be looked for: names from CREDENTIAL_SOURCES. */
export type AwsSources = readonly string[] | 'all'

const SERVICE = 'kafka-cluster'
const LIFETIME_SECONDS = 900
const REGION_IN_HOST = /\.kafka(?:-serverless)?\.([a-z\d-]+)\.amazonaws\.com(?:\.cn)?\.?$/
const USE = { purpose: 'MSK', advice: 'set awsAccessKeyId and awsSecretAccessKey in sasl.jaas.config' }

/** Throws LoginError. */
export function mskIamClient(
  host: CredentialsHost,
  bootstrap: readonly Address[],
  login: MskIamLogin,
  sources: AwsSources,
): SaslClient {
  const named = bootstrap.flatMap((address) => REGION_IN_HOST.exec(address.host.toLowerCase())?.[1] ?? [])
  const region = named[0] ?? login.region ?? regionOf(host.environment)
  if (region === undefined) {
    throw new LoginError(
      "the brokers' names have no AWS region in them; set AWS_REGION, or awsRegion in sasl.jaas.config",
    )
  }
  const currentKeys = keySource(host, login, region, sources === 'all' ? CREDENTIAL_SOURCES : sources)
  return oauthBearerClient(async () => {
    try {
      const keys = await currentKeys()
      return mskToken(login.role ? await assumeRole(host, region, keys, login.role) : keys, region, host.clock.now())
    } catch (error) {
      throw error instanceof StoreError || error instanceof NetworkError ? new SaslClientError(error.message) : error
    }
  })
}

export const regionOf = (environment: CredentialsHost['environment']): string | undefined =>
  environment?.AWS_REGION || environment?.AWS_DEFAULT_REGION || undefined

function keySource(host: CredentialsHost, { keys, profile }: MskIamLogin, region: string, sources: readonly string[]) {
  if (keys !== undefined) return async () => keys
  const names = sources.filter((name) => profile === undefined || name === 'profile')
  if (names.length === 0) throw new LoginError(`this login may not use the node's own AWS credentials; ${USE.advice}`)
  const environment = { ...host.environment, ...(profile && { AWS_PROFILE: profile }) }
  const chain = new CredentialChain({ ...host, environment }, names, region, USE)
  return () => chain.get()
}

export function mskToken({ accessKey, secretKey, sessionToken }: Credentials, region: string, nowMs: number): string {
  const [host, time] = [`kafka.${region}.amazonaws.com`, formatTime(nowMs)]
  const query = Object.entries({
    Action: `${SERVICE}:Connect`,
    'X-Amz-Algorithm': ALGORITHM,
    'X-Amz-Credential': `${accessKey}/${time.slice(0, 8)}/${region}/${SERVICE}/aws4_request`,
    'X-Amz-Date': time,
    'X-Amz-Expires': String(LIFETIME_SECONDS),
    'X-Amz-SignedHeaders': 'host',
    ...(sessionToken && { 'X-Amz-Security-Token': sessionToken }),
  })
  const parts = { method: 'GET', path: '/', query, headers: Object.entries({ host }), bodyHash: sha256Hex('') }
  query.push(['X-Amz-Signature', signatureOf(secretKey, { time, region, service: SERVICE }, parts)])
  query.push(['User-Agent', 'milena'])
  const url = `https://${host}/?${query.map(([name, value]) => `${name}=${percentEncode(value)}`).join('&')}`
  return Buffer.from(url).toString('base64url')
}
