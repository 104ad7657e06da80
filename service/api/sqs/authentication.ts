// Accepts requests that a user has signed with an access key by Signature Version 4, in a header or in the URL. They
// act in the user's default project.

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
import { isJsonProtocol } from './detect.ts'
import { SqsFailure } from './errors.ts'

/** AWS's limit for a presigned URL. */
const MAX_LIFETIME_SECONDS = 7 * 24 * 60 * 60

const incomplete = (message: string) => new SqsFailure('IncompleteSignature', message)
const mismatch = (message: string) => new SqsFailure('SignatureDoesNotMatch', message)
const unknownKey = () => new SqsFailure('InvalidClientTokenId', 'The access key is unknown or disabled.')

export function signatureV4(identity: Identity): Authentication {
  const authenticator = new Authenticator(identity)
  return {
    refresh: () => authenticator.refresh(),
    async authenticate(request, _projectId, readBody, isSufficient) {
      if (!request.headers['authorization'] && !isPresigned(request)) {
        throw new SqsFailure('MissingAuthenticationToken', 'The request is not signed with Signature Version 4.')
      }
      const authorization = claimOf(request)
      const verify = () =>
        authenticator.byAccessKey(signedRequest(request, authorization, identity.services.host.clock.now()), readBody)
      return authenticator.accept(request, isSufficient, {
        mechanism: 'signature',
        accessKey: () => authorization?.accessKey ?? null,
        verify,
        ended: unknownKey,
        isAuditedIn: () => true,
      })
    },
  }
}

/** Of an authenticated request. Every region is the same here, so ARNs name the one that the client has chosen. */
export const regionOf = (request: HttpRequest): string => claimOf(request)!.region

/** In the query protocol, only the scope of the signature says which of AWS's services is called. */
export const serviceOf = (request: HttpRequest): string =>
  isJsonProtocol(request) ? 'sqs' : (claimOf(request)?.service ?? 'sqs')

const isPresigned = ({ headers, query }: HttpRequest): boolean =>
  !headers['authorization'] && query.has('X-Amz-Signature')

function claimOf(request: HttpRequest): Authorization | null {
  const { headers, query } = request
  if (!isPresigned(request)) return parseAuthorization(headers['authorization'] ?? '')
  const parts = ['Credential', 'SignedHeaders', 'Signature'].map(
    (name) => `${name}=${query.get(`X-Amz-${name}`) ?? ''}`,
  )
  return parseAuthorization(`${query.get('X-Amz-Algorithm')} ${parts.join()}`)
}

/** Without these a captured request could be sent again to another cluster, at any time, or as another operation. */
function requiredHeaders(request: HttpRequest): string[] {
  const names = isPresigned(request) ? ['host'] : ['host', 'x-amz-date']
  return isJsonProtocol(request) ? [...names, 'x-amz-target'] : names
}

/** Throws unless a signature of that time is valid now. */
function signingTime(request: HttpRequest, nowMs: number): string {
  const { headers, query } = request
  const time = (isPresigned(request) ? query.get('X-Amz-Date') : headers['x-amz-date']) ?? ''
  const ageMs = nowMs - parseTime(time)
  if (Number.isNaN(ageMs)) throw incomplete('A signed request needs X-Amz-Date, as yyyyMMddTHHmmssZ.')
  // The signature does not cover the order of repeated values, which are refused by joining them.
  const expires = isPresigned(request) ? query.getAll('X-Amz-Expires').join() : ''
  if (!/^\d*$/.test(expires) || +expires > MAX_LIFETIME_SECONDS) {
    throw incomplete(`X-Amz-Expires must be a number of at most ${MAX_LIFETIME_SECONDS} seconds.`)
  }
  const hasLifetime = expires !== '' && ageMs > 0
  if (Math.abs(ageMs) <= (hasLifetime ? +expires * 1000 : MAX_CLOCK_SKEW_MS)) return time
  const limit = hasLifetime ? `${+expires} seconds` : '15 minutes'
  throw mismatch(`Signature expired: ${time} is more than ${limit} from the server's time, ${formatTime(nowMs)}.`)
}

/** Refuses what is wrong whatever the key and the body are. */
function signedRequest(request: HttpRequest, authorization: Authorization | null, nowMs: number): SignedRequest {
  const { method, path, query, headers } = request
  if (authorization === null) throw incomplete(`The request has no complete ${ALGORITHM} signature.`)
  const { accessKey, day, region, service, signedHeaders, signature } = authorization
  if (headers['x-amz-security-token'] || query.get('X-Amz-Security-Token')) {
    throw new SqsFailure('InvalidClientTokenId', 'Session tokens are not supported; unset AWS_SESSION_TOKEN.')
  }
  const unsigned = requiredHeaders(request).find((name) => !signedHeaders.includes(name))
  if (unsigned !== undefined) throw incomplete(`The header ${unsigned} must be one of the SignedHeaders.`)
  if (repeatsHeader(signedHeaders)) throw incomplete('SignedHeaders must name each header once.')
  const time = signingTime(request, nowMs)
  if (!time.startsWith(day)) throw mismatch('The date in Credential is not that of X-Amz-Date.')
  if (service !== serviceOf(request)) throw mismatch("Credential should be scoped to correct service: 'sqs'.")
  const signed = signedHeaders.map((name) => [name, Object.hasOwn(headers, name) ? (headers[name] ?? '') : ''] as const)
  const check = (secret: string, body: Uint8Array): void => {
    const covered = isPresigned(request) ? [...query].filter(([name]) => name !== 'X-Amz-Signature') : query
    const parts = { method, path, query: covered, headers: signed, bodyHash: sha256Hex(body) }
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
