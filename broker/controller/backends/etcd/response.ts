// What a response of etcd's JSON gateway means. etcd's own client tells errors apart by their messages, because their
// gRPC codes differ between releases: a learner's refusal is Unavailable up to 3.5, and FailedPrecondition in 3.6.
// Source: etcd's api/v3rpc/rpctypes/error.go, and client/v3/retry_interceptor.go for what is retried.

import { isObject, tryJson } from '../../../../protocol/json.ts'
import type { EtcdErrorReason } from './etcd-error.ts'

const MAX_MESSAGE_LENGTH = 300

export type Json = Readonly<Record<string, unknown>>

export interface Failure {
  /** `needsLogin`: the token is missing or outdated. `needsNoLogin`: authentication is disabled. */
  readonly reason: EtcdErrorReason | 'needsLogin' | 'needsNoLogin'
  readonly message: string
}

export type Outcome = { readonly result: Json } | Failure

const KNOWN_ERRORS: readonly (readonly [message: RegExp, reason: Failure['reason']])[] = [
  // Another member may serve the call, or this one later.
  [/rpc not supported for learner|not leader|not capable|cluster ID mismatch/, 'unavailable'],
  // A token expires, and changes of users or roles outdate it.
  [/invalid auth token|user name is empty|revision (of auth store|in header) is old/, 'needsLogin'],
  [/authentication is not enabled/, 'needsNoLogin'],
  [/database space exceeded/, 'full'],
  [/lease not found/, 'missing'],
]

/**
 * The gRPC codes InvalidArgument, PermissionDenied, FailedPrecondition, OutOfRange and Unauthenticated. All others,
 * such as that of "too many requests", leave open whether another attempt succeeds.
 */
const REFUSAL_CODES = [3, 7, 9, 11, 16]

export function outcomeOf({ status, body }: { readonly status: number; readonly body: string }): Outcome {
  const json = parseObject(body)
  if (json === null) {
    const advice = status === 404 ? ": name etcd's client URL, and start etcd with --enable-grpc-gateway" : ''
    const message = `HTTP status ${status}, ${JSON.stringify(body.trim().slice(0, 100))}${advice}`
    return { reason: 'unavailable', message }
  }
  if (status === 200 && json.error === undefined) return { result: json }
  // A streaming call has its error in an object, and may have status 200.
  const error = isObject(json.error) ? json.error : json
  const message = String(error.message ?? error.error).slice(0, MAX_MESSAGE_LENGTH)
  const known = KNOWN_ERRORS.find(([pattern]) => pattern.test(message))?.[1]
  if (known === 'full') {
    return { reason: known, message: 'the database is full: run etcdctl compact, defrag and alarm disarm' }
  }
  const isRefusal = REFUSAL_CODES.includes(Number(error.code ?? error.grpc_code))
  return { reason: known ?? (isRefusal ? 'refused' : 'unavailable'), message }
}

/** null if the text is not a JSON object. */
export function parseObject(text: string): Json | null {
  const value: unknown = tryJson(text)
  return isObject(value) ? value : null
}
