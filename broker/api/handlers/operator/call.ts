// What the handlers of protocol/messages/cluster/operator-call.ts work with.

import { DiskError } from '../../../../host/disk.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../../protocol/errors.ts'
import type { Fields } from '../../../../protocol/field.ts'
import type { OperatorCall } from '../../../../protocol/messages/cluster/operator-call.ts'
import type { Input } from '../../../../protocol/schema.ts'
import { KeyUnavailable } from '../../../../storage/log-cipher.ts'
import type { Body } from '../../../network/peers/private-calls.ts'
import type { Access } from '../../../security/acl/access.ts'
import type { AuditedResource } from '../../../security/audit/audit.ts'
import type { Services } from '../../services.ts'

export interface Caller {
  readonly services: Services
  readonly access: Access
  /** Runs `operation` between its two audit records. */
  audited<Result>(resources: readonly AuditedResource[], operation: () => Result | Promise<Result>): Promise<Result>
}

export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly errorCode: number

  constructor(errorCode: number, message: string) {
    super(message)
    this.errorCode = errorCode
  }
}

/** For `catch`. A bug is thrown on. */
export function asRefusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error
  if (error instanceof MalformedRequest) return new Refusal(ErrorCode.INVALID_REQUEST, error.message)
  if (!(error instanceof DiskError || error instanceof KeyUnavailable)) throw error
  return new Refusal(ErrorCode.KAFKA_STORAGE_ERROR, error.message)
}

export function requireOnCluster(access: Access, operation: 'describe' | 'alter'): void {
  if (access.checkCluster(operation)) return
  throw new Refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, `not authorized to ${operation} the cluster`)
}

export function served<Request extends Fields, Result extends Fields>(
  { name, request, result }: OperatorCall<Request, Result>,
  handle: (caller: Caller, request: Body<Request>) => Promise<NoInfer<Input<typeof result>>>,
) {
  const serve = async (caller: Caller, body: Uint8Array) =>
    result.encodeBytes(await handle(caller, request.decode(body, 0)), 0)
  return { name, serve }
}
