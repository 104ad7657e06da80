// How the rest of the broker reports events to the audit log. Nothing here needs a wire request. Callers must not pass
// secrets or message contents.

import type { Acl, Groups, Operation, ResourceType } from '../../../protocol/acl.ts'

/** Who made a request, and from where. */
export interface Requester {
  readonly principal: string
  readonly groups: Groups
  readonly clientHost: string
  readonly clientPort: number
  readonly listener: string
  readonly clientId: string | null
  /** Another broker passed the request on, and named the principal and the host. */
  readonly isForwarded?: true
  /** Set for a REST call under a project's path. The members of that project can read the call's records. */
  readonly auditProjectId?: string | undefined
  /** Set for a request on a Kafka connection, whose denials appear in the list of clients. */
  onDenied?(denial: Denial): void
}

export interface Denial {
  readonly api: string
  readonly operation: Operation
  readonly resourceType: ResourceType
  readonly resourceName: string
  readonly reason: string
  readonly acl: Acl | null
}

export interface FailedLogin {
  /** The name that the client gave, unverified; null if it gave none. */
  readonly user: string | null
  readonly clientHost: string
  readonly clientPort: number
  readonly listener: string
  /** A SASL mechanism, or SSL; null if the client failed before it chose one. */
  readonly mechanism: string | null
  readonly reason: string | null
}

/** One thing that an operation acts on, such as a topic or one of its settings. */
export type AuditedResource = Readonly<Record<string, string | number | boolean | null>>

export interface AuditedOperation {
  readonly api: string
  readonly resources: readonly AuditedResource[]
}

export interface Outcome {
  /** `unknown`: the operation may have taken effect, as after a timeout. */
  readonly outcome: 'success' | 'partial' | 'failure' | 'unknown'
  readonly errors: readonly AuditedResource[]
  /** The HTTP status of a REST call. */
  readonly status?: number
}

export interface Audit {
  readonly isEnabled: boolean
  /** The records that a full spool has dropped since the start. */
  readonly droppedTotal: number
  /** Records a management operation, runs it once that record is on disk, and records its outcome. */
  operation<Result>(
    caller: Requester,
    operation: AuditedOperation,
    run: () => Result | Promise<Result>,
    outcomeOf: (result: Result) => Outcome,
  ): Promise<Result>
  denied(caller: Requester, denial: Denial): void
  loginFailed(login: FailedLogin): void
}

/** For milena.audit.enable=false. */
export const NO_AUDIT: Audit = {
  isEnabled: false,
  droppedTotal: 0,
  operation: async (_caller, _operation, run) => run(),
  denied: () => {},
  loginFailed: () => {},
}
