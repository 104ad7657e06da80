// Runs a management request between its two audit records: what was asked, and the outcome.

import type { ApiName, RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import type { AuditedResource, Outcome } from '../../../security/audit/audit.ts'
import type { ControlServices } from '../../services.ts'
import type { RequestContext } from '../handler.ts'
import { MANAGEMENT_OPERATIONS } from './operations.ts'

/** The fields by which the results in responses name their resources. */
const NAMING_FIELDS = ['name', 'topic', 'topicName', 'resourceName', 'groupId', 'user', 'feature', 'partitionIndex']

export function audited<Name extends ApiName, Response extends object>(
  services: ControlServices,
  caller: RequestContext,
  api: Name,
  request: RequestOf<Name>,
  run: () => Response | Promise<Response>,
): Response | Promise<Response> {
  const { audit } = services
  if (!audit.isEnabled || ('validateOnly' in request && request.validateOnly)) return run()
  const resources = MANAGEMENT_OPERATIONS[api]?.(request, services, caller) ?? []
  if (resources.length === 0) return run()
  copyByteFields(request)
  return audit.operation(caller, { api, resources }, run, outcomeOf)
}

/** Byte fields are views of the request's frame, which is reused while the first record is being fsynced. */
function copyByteFields(struct: object): void {
  for (const [name, value] of Object.entries(struct)) {
    if (value instanceof Uint8Array) Object.assign(struct, { [name]: new Uint8Array(value) })
    else if (typeof value === 'object' && value !== null) copyByteFields(value)
  }
}

/** Reads the error codes of any response. Error messages are left out, because they may quote a value. */
function outcomeOf(response: object): Outcome {
  const errors: AuditedResource[] = []
  const successCount = collectResults(response, {}, errors)
  if (errors.length === 0) return { outcome: 'success', errors }
  const hasTimedOut = errors.some(({ error }) => error === errorName(ErrorCode.REQUEST_TIMED_OUT))
  return { outcome: hasTimedOut ? 'unknown' : successCount > 0 ? 'partial' : 'failure', errors }
}

/** Adds the errors in a struct to `errors`, and returns the number of its innermost results that succeeded. */
function collectResults(struct: object, outer: AuditedResource, errors: AuditedResource[]): number {
  const fields = Object.entries(struct)
  const names = { ...outer, ...Object.fromEntries(fields.filter(([name]) => NAMING_FIELDS.includes(name))) }
  const errorCode = 'errorCode' in struct ? Number(struct.errorCode) : null
  if (errorCode) {
    errors.push({ ...names, error: errorName(errorCode) })
    return 0
  }
  const errorCount = errors.length
  let successCount = 0
  for (const [name, value] of fields) {
    if (!Array.isArray(value) || name === 'configs') continue
    for (const item of value) if (typeof item === 'object') successCount += collectResults(item, names, errors)
  }
  const isInnermost = successCount === 0 && errors.length === errorCount
  return errorCode === ErrorCode.NONE && isInnermost ? 1 : successCount
}
