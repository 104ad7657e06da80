// MilenaCall (1000), v0. Not one of Kafka's APIs: the calls between Milena brokers of peers/private-calls.ts, and the
// calls of clients in share/client-locks.ts, confirm-clock.ts, describe-tiers.ts, name-queues.ts and operator/.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { CONFIRM_CLOCK } from '../../../../protocol/messages/cluster/confirm-clock.ts'
import { DESCRIBE_TIERS } from '../../../../protocol/messages/cluster/describe-tiers.ts'
import { NAME_QUEUES } from '../../../../protocol/messages/cluster/name-queues.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import type { Guard } from '../authorization/guard.ts'
import { handler } from '../handler.ts'
import { isClientLockCall, serveClientLockCall } from '../share/client-locks.ts'
import { confirmClock } from './confirm-clock.ts'
import { describeTiers } from './describe-tiers.ts'
import { nameQueues } from './name-queues.ts'

/** The service measures an instance by these calls (metrics/node-report.ts), without the proof of a broker. */
const SERVICE_CALLS: ReadonlySet<string> = new Set(['MeasureNode', 'FirstGroups'])

const OPERATOR_CALLS = [
  'CheckMirror',
  'CreateMirror',
  'UpdateMirror',
  'PauseMirror',
  'ResumeMirror',
  'PromoteMirror',
  'CancelMirrorPromotion',
  'DeleteMirror',
  'DescribeMirror',
  'ListMirrors',
  'DescribeBackups',
  'ListRestorePoints',
  'DescribeRestorePoint',
  'DescribeSavedRecords',
  'VerifyRestorePoint',
  'TakeRestorePoint',
  'StartBackupOver',
  'DescribeRestore',
  'ConfirmRestore',
  'RestoreTopic',
  'RestoreQueue',
  'DescribeRestoreProgress',
  'DescribeMasterKeys',
  'ListProblems',
  'DescribeWaits',
  'DescribeReplicas',
  'EndWaits',
  'ListSetAside',
  'ReadSetAside',
  'DeleteSetAside',
  'DropDamage',
  'DescribeClients',
  'DescribeHolds',
  'DescribePendingOffsets',
  'CheckVoters',
]
const CLIENT_CALLS: ReadonlySet<string> = new Set([CONFIRM_CLOCK, DESCRIBE_TIERS, NAME_QUEUES, ...OPERATOR_CALLS])

let operator: typeof import('../operator/serve.ts') | null = null

/** A simulation calls this first, because an import takes real time. */
export async function loadOperatorCalls() {
  operator ??= await import('../operator/serve.ts')
  return operator
}

export const milenaCall = handler('MilenaCall', (services, request, context) => {
  if (isClientLockCall(request)) return serveClientLockCall(services, request, context)
  if (request.callName === CONFIRM_CLOCK) return confirmClock(services, request, context)
  if (request.callName === DESCRIBE_TIERS) return describeTiers(services, request, context)
  if (request.callName === NAME_QUEUES) return nameQueues(services, request, context)
  if (OPERATOR_CALLS.includes(request.callName)) {
    // The body is a view of the request's frame, which is reused during the import.
    const copied = { ...request, body: new Uint8Array(request.body) }
    return loadOperatorCalls().then(({ serveOperatorCall }) => serveOperatorCall(services, copied, context))
  }
  const isOperator = context.listener === services.config.get('milena.operator.listener')?.toUpperCase()
  if (isOperator && SERVICE_CALLS.has(request.callName)) return services.privateCalls.receiveTrusted(request)
  return services.privateCalls.receive(request, context.listener)
})

/** The calls of clients check the ACLs themselves. */
export const milenaCallGuard: Guard<'MilenaCall'> = (access, request, next) =>
  isClientLockCall(request) || CLIENT_CALLS.has(request.callName) || access.checkCluster('clusterAction')
    ? next(request)
    : refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
