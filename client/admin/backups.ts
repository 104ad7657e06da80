// Runs an operation on a cluster's restore points. Any of its brokers can do that.

import type {
  BackupRequest,
  BackupResults,
  QueueRestore,
  RestoredQueue,
  RestoredTopic,
  TopicRestore,
} from '../../protocol/backups.ts'
import { BACKUP_CALLS, RestoreQueue, RestoreTopic } from '../../protocol/messages/cluster/backup-calls.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { callAnyBroker } from './any-broker.ts'

/** A new point waits for its uploads, and a search for a topic reads every point. */
const STORE_TIMEOUT_MS = 1_300_000
/** A bucket that does not respond must not hold up the command that asks what is saved. */
export const ADVICE_TIMEOUT_MS = 5000

export async function callBackups<Kind extends keyof BackupResults>(
  client: KafkaClient,
  kind: Kind,
  { point = null, topic = null, cursor }: BackupRequest = {},
): Promise<BackupResults[Kind]> {
  const options = kind === 'status' ? {} : { timeoutMs: kind === 'saved' ? ADVICE_TIMEOUT_MS : STORE_TIMEOUT_MS }
  const { json } = await callAnyBroker(
    client,
    BACKUP_CALLS[kind],
    { point, topic, manifest: 0, offset: 0, ...cursor },
    options,
  )
  return JSON.parse(new TextDecoder().decode(json))
}

/** Resolves once the topic exists. It is served when `progress` no longer lists it. */
export async function restoreTopic(client: KafkaClient, request: TopicRestore): Promise<RestoredTopic> {
  const { json } = await callAnyBroker(client, RestoreTopic, request, { timeoutMs: STORE_TIMEOUT_MS })
  return JSON.parse(new TextDecoder().decode(json))
}

/** As `restoreTopic`, for all topics of the queue. */
export async function restoreQueue(client: KafkaClient, request: QueueRestore): Promise<RestoredQueue> {
  const { json } = await callAnyBroker(client, RestoreQueue, request, { timeoutMs: STORE_TIMEOUT_MS })
  return JSON.parse(new TextDecoder().decode(json))
}
