// Accepts requests that a user has signed with an access key by Signature Version 4. They act in the user's default
// project.

import { timingSafeEqual } from 'node:crypto'
import {
  ALGORITHM,
  type Authorization,
  formatTime,
  parseAuthorization,
  parseTime,
  sha256Hex,
  signatureOf,
} from '../../../client/aws/signature-v4.ts'
import type { HttpRequest } from '../../../host/http.ts'
import type { Authentication } from '../../http/dispatcher.ts'
import type { Identity } from '../../identity/identity.ts'
import { DOMAIN, type User } from '../../identity/user-store.ts'
import { Authenticator, MAX_CLOCK_SKEW_MS, type SignedRequest } from '../keystone/authenticator.ts'
import { repeatsHeader } from '../keystone/signatures.ts'
import { SqsFailure } from './errors.ts'

/** Without these a captured request could be sent again to another cluster, at any time, or as another operation. */
const REQUIRED_HEADERS = ['host', 'x-amz-date', 'x-amz-target']

const incomplete = (message: string) => new SqsFailure('IncompleteSignature', message)
const mismatch = (message: string) => new SqsFailure('SignatureDoesNotMatch', message)
const unknownKey = () => new SqsFailure('InvalidClientTokenId', 'The access key is unknown or disabled.')

export function signatureV4(identity: Identity): Authentication {
  const authenticator = new Authenticator(identity)
  return {
    refresh: () => authenticator.refresh(),
    async authenticate(request, _projectId, readBody, isSufficient) {
      const header = request.headers['authorization']
      if (!header) throw new SqsFailure('MissingAuthenticationToken', 'The request has no Authorization header.')
      const authorization = parseAuthorization(header)
      const verify = () =>
        authenticator.byAccessKey(signedRequest(request, authorization, identity.services.host.clock.now()), readBody)
      return authenticator.accept(request, isSufficient, {
        mechanism: 'signature',
        accessKey: authorization?.accessKey ?? null,
        verify,
        ended: unknownKey,
        isAuditedIn: () => true,
      })
    },
  }
}

/** Of an authenticated request. Every region is the same here, so ARNs name the one that the client has chosen. */
export const regionOf = ({ headers }: HttpRequest): string => parseAuthorization(headers['authorization']!)!.region

/** Refuses what is wrong whatever the key and the body are. */
function signedRequest(request: HttpRequest, authorization: Authorization | null, nowMs: number): SignedRequest {
  const { method, path, query, headers } = request
  if (authorization === null) throw incomplete(`The Authorization header is not a complete ${ALGORITHM} signature.`)
  const { accessKey, day, region, service, signedHeaders, signature } = authorization
  if (headers['x-amz-security-token']) {
    throw new SqsFailure('InvalidClientTokenId', 'Session tokens are not supported; unset AWS_SESSION_TOKEN.')
  }
  const unsigned = REQUIRED_HEADERS.find((name) => !signedHeaders.includes(name))
  if (unsigned !== undefined) throw incomplete(`The header ${unsigned} must be one of the SignedHeaders.`)
  if (repeatsHeader(signedHeaders)) throw incomplete('SignedHeaders must name each header once.')
  const time = headers['x-amz-date'] ?? ''
  const skewMs = Math.abs(nowMs - parseTime(time))
  if (Number.isNaN(skewMs)) throw incomplete('A signed request needs X-Amz-Date, as yyyyMMddTHHmmssZ.')
  if (skewMs > MAX_CLOCK_SKEW_MS) {
    throw mismatch(`Signature expired: ${time} is more than 15 minutes from the server's time, ${formatTime(nowMs)}.`)
  }
  if (!time.startsWith(day)) throw mismatch('The date in Credential is not that of X-Amz-Date.')
  if (service !== 'sqs') throw mismatch("Credential should be scoped to correct service: 'sqs'.")
  const signed = signedHeaders.map((name) => [name, Object.hasOwn(headers, name) ? (headers[name] ?? '') : ''] as const)
  const check = (secret: string, body: Uint8Array): void => {
    const parts = { method, path, query, headers: signed, bodyHash: sha256Hex(body) }
    const expected = signatureOf(secret, { time, region, service }, parts)
    if (!timingSafeEqual(Buffer.from(expected), Buffer.from(signature))) {
      throw mismatch('The signature does not match. Check the secret key, and that no proxy changes signed headers.')
    }
  }
  return { accessKey, unknownKey, check, scopeOf: projectOf }
}

/** A user without a default project acts in the only project in which they have a role. */
function projectOf({ defaultProjectId, grants }: User): string | null {
  if (defaultProjectId !== null) return defaultProjectId
  const [first = null, ...others] = new Set(grants.flatMap(({ target }) => (target === DOMAIN.id ? [] : target)))
  return others.length === 0 ? first : null
}
