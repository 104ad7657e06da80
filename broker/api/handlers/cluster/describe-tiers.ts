// DescribeTiers, inside MilenaCall. Like DescribeLogDirs it needs Describe on the cluster. It leaves out the topics
// that the caller may not describe.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  DESCRIBE_TIERS,
  DescribeTiersRequest,
  DescribeTiersResponse,
  UNKNOWN_FIGURE,
} from '../../../../protocol/messages/cluster/describe-tiers.ts'
import type { MilenaCallRequest } from '../../../../protocol/messages/cluster/milena-call.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import type { HandlerResponse, RequestContext } from '../handler.ts'

/** Throws MalformedRequest for a body that does not decode. */
export function describeTiers(
  services: Services,
  { callVersion, body }: MilenaCallRequest,
  context: RequestContext,
): HandlerResponse<'MilenaCall'> {
  const access = new Access(services, context, DESCRIBE_TIERS)
  if (!access.checkCluster('describe')) return refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  if (callVersion !== 0) return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: 0 }
  // The store's messages can name the operator's bucket and keys.
  const tiering = access.isTenant ? null : services.tiering
  const { topics } = DescribeTiersRequest.decode(body, 0)
  const wanted = topics && new Set(topics)
  const partitions = [...(tiering?.partitions() ?? [])]
    .filter(({ topic }) => wanted?.has(topic) !== false && access.allows('describe', 'topic', topic))
    .map(({ topic, index, hasManifest, remoteSize, pendingSize, waitedMs, problem }) => ({
      topic,
      partition: index,
      remoteSize: hasManifest ? remoteSize : UNKNOWN_FIGURE,
      pendingSize: hasManifest ? pendingSize : UNKNOWN_FIGURE,
      waitedMs: hasManifest ? waitedMs : UNKNOWN_FIGURE,
      problem,
    }))
  const response = { partitions, bucketProblem: tiering?.bucketProblem ?? null }
  return { errorCode: ErrorCode.NONE, body: DescribeTiersResponse.encodeBytes(response, 0) }
}
