// Serves an operator's calls on partitions, clients, mirrors and backups, on any listener. Most need Describe on the
// cluster, and their handlers may ask for more. Recovery depends on the catalog only to decrypt.

import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import type { MilenaCallRequest } from '../../../../protocol/messages/cluster/milena-call.ts'
import { OperatorReply } from '../../../../protocol/messages/cluster/operator-call.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Outcome } from '../../../security/audit/audit.ts'
import type { Services } from '../../services.ts'
import type { HandlerResponse, RequestContext } from '../handler.ts'
import { backupCalls } from './backups.ts'
import { asRefusal, type Caller, Refusal, requireOnCluster } from './call.ts'
import { checkVoters } from './check-voters.ts'
import { serveDropDamage } from './damage.ts'
import { describeClients } from './describe-clients.ts'
import { describeHolds } from './describe-holds.ts'
import { describeMasterKeys } from './master-keys.ts'
import { mirrorCalls } from './mirrors.ts'
import { describePendingOffsets } from './pending-offsets.ts'
import { listProblems } from './problems.ts'
import { deleteSetAside, listSetAside, readSetAside } from './set-aside.ts'
import { describeReplicas, describeWaits, endWaits } from './waits.ts'

/** Any client may make these calls, and gets only what it may describe. */
const FILTERED_CALLS = [listProblems, describePendingOffsets]

const CALLS = [
  ...FILTERED_CALLS,
  describeWaits,
  describeReplicas,
  endWaits,
  listSetAside,
  readSetAside,
  deleteSetAside,
  serveDropDamage,
  ...mirrorCalls,
  ...backupCalls,
  describeMasterKeys,
  describeClients,
  describeHolds,
  checkVoters,
]

export async function serveOperatorCall(
  services: Services,
  { callName: api, callVersion, body }: MilenaCallRequest,
  context: RequestContext,
): Promise<HandlerResponse<'MilenaCall'>> {
  if (callVersion !== 0) return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: 0 }
  const caller: Caller = {
    services,
    access: new Access(services, context, api),
    async audited(resources, operation) {
      const run = () => Promise.resolve().then(operation).catch(asRefusal)
      const result = await services.audit.operation(context, { api, resources }, run, outcomeOf)
      if (result instanceof Refusal) throw result
      return result
    },
  }
  try {
    if (!FILTERED_CALLS.some(({ name }) => name === api)) requireOnCluster(caller.access, 'describe')
    return reply(ErrorCode.NONE, null, await CALLS.find(({ name }) => name === api)!.serve(caller, body))
  } catch (error) {
    const { errorCode, message } = asRefusal(error)
    return reply(errorCode, message, new Uint8Array(0))
  }
}

function reply(errorCode: number, errorMessage: string | null, result: Uint8Array) {
  return { errorCode: ErrorCode.NONE, body: OperatorReply.encodeBytes({ errorCode, errorMessage, result }, 0) }
}

function outcomeOf(result: unknown): Outcome {
  if (result instanceof Refusal) return { outcome: 'failure', errors: [{ error: errorName(result.errorCode) }] }
  return { outcome: 'success', errors: [] }
}
