// Searches, exports and reads messages without consuming them, and imports messages. The requests and responses are
// those of a topic's messages under /milena/v1, so the console shows both with one browser.

import { type Static, Type } from 'typebox'
import { BROKER, messageIdOf } from '../../../../broker/api/service-port.ts'
import { hasCode } from '../../../../client/errors.ts'
import type { ConsumedRecord, OutgoingRecord, RecordHeader } from '../../../../client/records/record.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ONLY_GROUP_HEADER, PRIORITY_HEADER, SENT_AT_HEADER } from '../../../../protocol/records/queue-headers.ts'
import type { ProjectCaller } from '../../../caller.ts'
import { clientFailure } from '../../../http/client-failure.ts'
import { badRequest, DMS_ERROR } from '../../../http/failure.ts'
import { encodedJson, jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { scan } from '../../../messages/scan.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { type Queue, topicOf } from '../../../queues/definition.ts'
import {
  allMessages,
  backlog,
  CAUSES,
  type Cause,
  deadLetters,
  delayedMessages,
  type MessageSource,
  withinSource,
} from '../../../queues/inspect/sources.ts'
import { shortText } from '../../../queues/message-format.ts'
import type { Action } from '../../../queues/policies.ts'
import { Placement, priorityOf } from '../../../queues/priorities.ts'
import { settingsOf } from '../../../queues/settings.ts'
import { ImportQuery, importLines } from '../../milena/messages/import.ts'
import { previewOf } from '../../milena/messages/present.ts'
import { exportResponse, messageResponse } from '../../milena/messages/read.ts'
import { ExportResponse, Message, messageParams, ScanRequest, ScanResponse } from '../../milena/messages/schemas.ts'
import { showRecord } from './present.ts'
import { GROUP, GroupParams, Origin, ownPaths, QUEUE, QueueParams, StoredMessage } from './schemas.ts'

const MAX_IMPORT_SIZE = 8 * 1024 * 1024

const SearchRequest = Type.Object({
  ...ScanRequest.properties,
  cause: Type.Optional(oneOf(CAUSES)),
  whole: Type.Optional(Type.Boolean({ description: 'Whole messages, as a receive returns them, instead of previews' })),
})

const MessageDetails = Type.Object({
  state: Type.Optional(oneOf(['waiting', 'locked'])),
  delivery_count: Type.Optional(Type.Integer()),
  origin: Type.Optional(Origin),
  due: Type.Optional(Type.Integer()),
})
export type MessageDetails = Static<typeof MessageDetails>

const SearchResponse = Type.Object({
  ...ScanResponse.properties,
  messages: Type.Array(
    Type.Union(
      [Message, StoredMessage].map(({ properties }) =>
        Type.Object({ ...properties, message_id: Type.String(), ...MessageDetails.properties }),
      ),
    ),
  ),
})

interface Browsable {
  readonly path: string
  readonly noun: string
  readonly params: typeof QueueParams | typeof GroupParams
  /** Authorizes the caller. `group_id` is there if the path has it. */
  open(
    caller: ProjectCaller,
    params: Static<typeof QueueParams> & { group_id?: string },
    cause?: Cause,
  ): Promise<MessageSource>
}

export function browseRoutes(context: QueueContext): Route[] {
  const { access, services, localClient } = context
  const readyGroup = (caller: ProjectCaller, action: Action, params: Parameters<Browsable['open']>[1]) =>
    access.readyGroup(caller, action, { queueId: params.queue_id, groupId: params.group_id ?? '' })
  const browsables: Browsable[] = [
    {
      path: `${QUEUE}/messages`,
      noun: "a queue's messages",
      params: QueueParams,
      open: async (caller, params) => allMessages(await access.readyQueue(caller, 'ConsumeMessages', params.queue_id)),
    },
    {
      path: `${QUEUE}/delayed`,
      noun: "a queue's delayed messages",
      params: QueueParams,
      open: async (caller, params) =>
        delayedMessages(context, await access.readyQueue(caller, 'ConsumeMessages', params.queue_id)),
    },
    {
      path: `${GROUP}/messages`,
      noun: "a group's backlog",
      params: GroupParams,
      open: async (caller, params) => backlog(context, await readyGroup(caller, 'ConsumeMessages', params)),
    },
    {
      path: `${GROUP}/deadletters`,
      noun: "a group's dead letters",
      params: GroupParams,
      open: async (caller, params, cause) =>
        deadLetters(context, await readyGroup(caller, 'ConsumeDeadLetters', params), cause),
    },
  ]
  return [
    ...browsables.flatMap((browsable) => readRoutes(context, browsable)),
    route({
      method: 'POST',
      paths: ownPaths(`${QUEUE}/messages/import`),
      summary: 'Sends the body, which is JSON lines as an export has them: at most 10,000 lines and 8 MiB',
      access: 'user',
      params: QueueParams,
      query: ImportQuery,
      maxBodySize: MAX_IMPORT_SIZE,
      responses: { 200: Type.Object({ count: Type.Integer() }) },
      audit: null,
      handle: async ({ caller, params, query, rawBody }) => {
        const queue = await access.readyQueue(caller, 'ProduceMessages', params.queue_id)
        const placement = new Placement(context, queue)
        const adapt = (record: OutgoingRecord) => placed(queue, placement, withoutForeignGroup(queue, record))
        const kafka = localClient.as({ ...BROKER, confirm: caller.confirm })
        try {
          const count = await importLines(services, kafka, topicOf(queue), rawBody, query, adapt)
          return jsonResponse(200, { count })
        } catch (error) {
          if (!hasCode(error, ErrorCode.POLICY_VIOLATION)) throw error
          throw badRequest(DMS_ERROR.quotaExceeded, clientFailure(error).message)
        }
      },
    }),
  ]
}

/** A resent dead letter names its group. No group of another queue would ever receive it with that header. */
function withoutForeignGroup({ groups }: Queue, record: OutgoingRecord): OutgoingRecord {
  const isForeign = ({ key, value }: RecordHeader) =>
    key === ONLY_GROUP_HEADER && !groups.some(({ id }) => value !== null && id === shortText(value))
  return { ...record, headers: record.headers?.filter((header) => !isForeign(header)) }
}

/**
 * The line may come from the dead letters, or from a queue with other partitions. A queue without priorities takes it
 * as a normal message, because its own export can have priorities from an earlier time. A message of a dead letter
 * queue keeps its priority for its way back.
 */
function placed(queue: Queue, placement: Placement, record: OutgoingRecord): OutgoingRecord {
  const { partition, key = null, headers = [] } = record
  if (!placement.hasAllPriorities) {
    if (settingsOf(queue).hasPriorities || headers.some((header) => header.key === SENT_AT_HEADER)) return record
    return { ...record, headers: headers.filter((header) => header.key !== PRIORITY_HEADER) }
  }
  const priority = priorityOf({ headers })
  const index = partition === undefined ? placement.partitionOf(priority, key) : placement.beside(partition, priority)
  return { ...record, partition: index }
}

const previewWithId = (record: ConsumedRecord) => ({
  ...previewOf(record),
  message_id: messageIdOf(record.topic, record),
})

function readRoutes({ localClient }: QueueContext, { path, noun, params, open }: Browsable): Route[] {
  const kafka = localClient.as(BROKER)
  return [
    route({
      method: 'POST',
      paths: ownPaths(`${path}/search`),
      summary: `Runs one step of browsing or searching ${noun}, without consuming`,
      access: 'user',
      params,
      body: SearchRequest,
      pool: 'searches',
      responses: { 200: SearchResponse },
      audit: null,
      handle: async ({ caller, params, body, request: { signal } }) => {
        const source = await open(caller, params, body.cause)
        const show = body.whole ? showRecord : previewWithId
        const present = (record: ConsumedRecord) => encodedJson({ ...show(record), ...source.describe(record) })
        const options = { accepts: source.accepts, present, signal }
        return jsonResponse(200, await scan(kafka, source.topic, withinSource(body, source), options))
      },
    }),
    route({
      method: 'POST',
      paths: ownPaths(`${path}/export`),
      summary: `Runs one step of an export of ${noun} as JSON lines`,
      access: 'user',
      params,
      body: Type.Object({ ...ScanRequest.properties, cause: SearchRequest.properties.cause }),
      pool: 'searches',
      responses: { 200: ExportResponse },
      audit: null,
      handle: async ({ caller, params, body, request: { signal } }) => {
        const source = await open(caller, params, body.cause)
        return exportResponse(kafka, source.topic, withinSource(body, source), { accepts: source.accepts, signal })
      },
    }),
    route({
      method: 'GET',
      paths: ownPaths(`${path}/{partition}/{offset}`),
      summary: `Reads one of ${noun} whole, for as long as it is retained`,
      access: 'user',
      params: Type.Object({ ...params.properties, ...messageParams }),
      pool: 'searches',
      responses: { 200: Message },
      audit: null,
      handle: async ({ caller, params, request: { signal } }) =>
        messageResponse(kafka, (await open(caller, params)).topic, params, { signal }),
    }),
  ]
}
