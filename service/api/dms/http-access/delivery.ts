// Receives and acknowledges in a user's name. The group is a share group of the instance, and the locks are at the
// partitions' leaders, so any node can serve any call.

import {
  AcknowledgeRecords,
  type LockedRecord,
  type MessageLock,
  OUTCOME,
  ReceiveRecords,
} from '../../../../broker/delivery/sessionless/calls.ts'
import { alterConfigs } from '../../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../../client/admin/group-offsets.ts'
import { findGroup } from '../../../../client/admin/groups.ts'
import type { TopicDescription } from '../../../../client/admin/topics.ts'
import { checked, hasCode } from '../../../../client/errors.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { START_IF_UNSET } from '../../../../protocol/messages/share-groups/alter-share-group-offsets.ts'
import { unavailable } from '../../../errors.ts'
import { badRequest } from '../../../http/failure.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { INSTANCE_ERROR } from '../instances/errors.ts'
import { wrongCredentials } from './logins.ts'
import type { InstanceSession } from './sessions.ts'

/** Calls share a connection, so none waits at the broker. A call without messages asks again at growing intervals. */
const FIRST_INTERVAL_MS = 20
const MAX_INTERVAL_MS = 250
/** Without a dead-letter topic, a delivery limit would drop messages. */
const GROUP_CONFIGS = {
  'milena.delivery.limit': '-1',
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
}

export interface Source {
  readonly topic: TopicDescription
  readonly groupId: string
}

export interface Poll {
  readonly maxRecords: number
  readonly lockDurationMs: number
  readonly waitMs: number
  /** Ends the wait, without records. */
  readonly signal: AbortSignal
}

const subjectOf = ({ topic, groupId }: Source): string => `topic ${topic.name}, group ${groupId}`

async function call(client: KafkaClient, callName: string, body: Uint8Array): Promise<Uint8Array> {
  const response = await client.send('MilenaCall', { brokerProof: null, callName, callVersion: 0, body })
  return checked(response, 'HTTP access').body
}

async function acquire(client: KafkaClient, { topic, groupId }: Source, maxRecords: number, lockDurationMs: number) {
  const request = ReceiveRecords.request.encodeBytes({ groupId, topicId: topic.id, maxRecords, lockDurationMs }, 0)
  return ReceiveRecords.response.decode(await call(client, ReceiveRecords.name, request), 0)
}

export class Delivery {
  readonly #context: InstanceContext
  /** The starts in progress, by instance, topic id and group. Calls that arrive together share one. */
  readonly #starts = new Map<string, Promise<void>>()

  constructor(context: InstanceContext) {
    this.#context = context
  }

  async receive(session: InstanceSession, source: Source, poll: Poll): Promise<readonly LockedRecord[]> {
    const { client } = session
    const { maxRecords, lockDurationMs, waitMs, signal } = poll
    const endMs = client.host.clock.monotonic() + waitMs
    // The user's permissions are checked before the group is started with the service's.
    checked(await acquire(client, source, 0, lockDurationMs), subjectOf(source))
    await this.#start(session, source)
    for (let intervalMs = FIRST_INTERVAL_MS; ; intervalMs = Math.min(MAX_INTERVAL_MS, 2 * intervalMs)) {
      if (!session.isValid()) throw wrongCredentials()
      const result = await acquire(client, source, maxRecords, lockDurationMs)
      const leftMs = endMs - client.host.clock.monotonic()
      if (result.records.length > 0 || leftMs <= 0 || !isRetriable(result.errorCode)) {
        return checked(result, subjectOf(source)).records
      }
      try {
        await client.sleep(Math.ceil(Math.min(leftMs, intervalMs)), signal)
      } catch (error) {
        if (signal.aborted) return []
        throw error
      }
    }
  }

  /** Resolves to an OUTCOME for each entry. */
  async acknowledge(
    { client }: InstanceSession,
    source: Source,
    entries: readonly (MessageLock & { isSuccess: boolean })[],
  ) {
    const request = { groupId: source.groupId, topicId: source.topic.id, entries }
    const reply = await call(client, AcknowledgeRecords.name, AcknowledgeRecords.request.encodeBytes(request, 0))
    const { outcomes } = checked(AcknowledgeRecords.response.decode(reply, 0), subjectOf(source))
    if (outcomes.includes(OUTCOME.UNAVAILABLE)) {
      throw unavailable('The acknowledgement may not be stored. If it is not, the messages are delivered again.')
    }
    return outcomes
  }

  #start({ instance }: InstanceSession, source: Source): Promise<void> {
    const key = `${instance.id}/${source.topic.id}/${source.groupId}`
    const start =
      this.#starts.get(key) ??
      this.#context.clients
        .service(instance)
        .then((client) => startGroup(client, source))
        .finally(() => this.#starts.delete(key))
    this.#starts.set(key, start)
    return start
  }
}

/** Whether asking again can help: there were no messages, or a leader or a coordinator is changing. */
const isRetriable = (errorCode: number): boolean =>
  errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED &&
  errorCode !== ErrorCode.GROUP_AUTHORIZATION_FAILED &&
  errorCode !== ErrorCode.UNKNOWN_TOPIC_ID

/** Starts the group at the beginning of each partition in which it has no position. */
async function startGroup(client: KafkaClient, { topic, groupId }: Source): Promise<void> {
  const group = { id: groupId, type: 'share' } as const
  const positions = (await groupOffsets(client, group)).filter((position) => position.topic === topic.name)
  const started = new Set(positions.map(({ partition }) => partition))
  const missing = topic.partitions.filter(({ partition }) => !started.has(partition))
  if (missing.length === 0) return
  const existing = await findGroup(client, groupId, 'share')
  if (existing === null) await alterConfigs(client, { type: 'group', name: groupId }, GROUP_CONFIGS)
  else if (existing.type !== 'share') {
    const message = `Kafka consumers use the group ${groupId}. HTTP access needs a share group, or a new name.`
    throw badRequest(INSTANCE_ERROR.parameter, message)
  }
  try {
    await setGroupOffsets(
      client,
      group,
      missing.map((partition) => ({ ...partition, offset: START_IF_UNSET })),
    )
  } catch (error) {
    if (!hasCode(error, ErrorCode.NON_EMPTY_GROUP)) throw error
    // The heartbeats of a group's members start it in the topics to which they subscribe.
    if (started.size > 0) return
    const message = `The group ${groupId} has share consumers, and has not read the topic ${topic.name} yet.`
    throw badRequest(INSTANCE_ERROR.parameter, message)
  }
}
