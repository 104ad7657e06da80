// StreamsGroupHeartbeat (88), v0–1. KIP-1071: members of streams groups join with their topology, receive and revoke
// tasks, and leave. v1: clients know all statuses. The response waits until its records are committed. Missing internal
// topics are created in the background.

import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { topicNameError } from '../../../controller/topics/topic-names.ts'
import { heartbeatError } from '../../../coordinator/group/streams/heartbeat-response.ts'
import { STATUS } from '../../../coordinator/group/streams/partition-counts.ts'
import { streamsGroupHeartbeat as heartbeat } from '../../../coordinator/group/streams/requests.ts'
import { streamsConfig } from '../../../coordinator/group/streams/streams-config.ts'
import { Access } from '../../../security/acl/access.ts'
import { checkDerivedTopics } from '../authorization/derived-topics.ts'
import { handler } from '../handler.ts'
import { isGroupProtocolEnabled } from './protocol-enabled.ts'
import { createInternalTopics } from './streams-internal-topics.ts'
import { topologyTopics } from './topology-topics.ts'

/** The most topic creation failures that one status lists. */
const MAX_SHOWN = 3

export const streamsGroupHeartbeat = handler('StreamsGroupHeartbeat', async (services, request, context) => {
  if (!isGroupProtocolEnabled(services, 'streams', 'streams.version')) {
    return heartbeatError(ErrorCode.UNSUPPORTED_VERSION).response
  }
  const wrong = namesProblem(request)
  if (wrong !== null) return heartbeatError(ErrorCode.STREAMS_INVALID_TOPOLOGY, wrong).response
  const { groups } = services
  groups.evictions.onHeartbeat(context, request)
  const { response, missingTopics } = await heartbeat(groups, context, request)
  if (missingTopics.length === 0 || response.status === null) return response
  const access = new Access(services, context, 'StreamsGroupHeartbeat')
  const denied = missingTopics
    .filter(
      ({ name, topicConfigs }) =>
        !access.checkTopicCreation(name) ||
        !checkDerivedTopics(
          access,
          name,
          topicConfigs.map(({ key, value }) => ({ name: key, value })),
        ),
    )
    .map(({ name }) => name)
  const retryMs = 2 * streamsConfig(groups.config, request.groupId).heartbeatIntervalMs
  const reason =
    denied.length > 0
      ? `; Unauthorized to CREATE on topics ${denied.join(', ')}.`
      : failureReason(createInternalTopics(services, missingTopics, retryMs, context))
  const status = response.status.map((one) =>
    one.statusCode === STATUS.missingInternalTopics ? { ...one, statusDetail: one.statusDetail + reason } : one,
  )
  return { ...response, status }
})

function failureReason(failures: ReadonlyMap<string, string>): string {
  if (failures.size === 0) return ''
  const shown = [...failures].slice(0, MAX_SHOWN).map(([name, message]) => `${name} (${message})`)
  const rest = failures.size > MAX_SHOWN ? ` and ${failures.size - MAX_SHOWN} more` : ''
  return `; Creation failed: ${shown.join(', ')}${rest}.`
}

/** Finds topic names that are reserved or invalid. */
function namesProblem({ topology }: RequestOf<'StreamsGroupHeartbeat'>): string | null {
  const names = topologyTopics(topology)
  const prohibited = names.filter(isInternalTopic)
  if (prohibited.length > 0) {
    return `Use of Kafka internal topics ${prohibited} in a Kafka Streams topology is prohibited.`
  }
  const wrong = names.filter((name) => topicNameError(name) !== null)
  return wrong.length === 0 ? null : `Topic names ${wrong} are not valid topic names.`
}
