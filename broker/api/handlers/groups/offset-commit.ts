// OffsetCommit (8), v0–10. KIP-320 (leader epochs, v6), KIP-345 (static members, v7), KIP-848 (GROUP_ID_NOT_FOUND, v9;
// topic ids, v10). The response is sent when the offsets are durable.

import { handler } from '../handler.ts'
import { commitAtCoordinator } from './zookeeper-offsets.ts'

export const offsetCommit = handler('OffsetCommit', (services, request, context) =>
  context.apiVersion === 0
    ? commitAtCoordinator(services, request, context)
    : services.groups.commitOffsets(context, request),
)
