// Reads and sends the messages of a topic. Scans are POST requests, because a cursor can be too long for a URL.

import { Type } from 'typebox'
import type { Caller } from '../../../caller.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { AdminContext } from '../context.ts'
import { authorizeUnmanaged } from '../topics/ownership.ts'
import { TOPIC, TopicName, TopicParams } from '../topics/schemas.ts'
import { ImportQuery, importLines } from './import.ts'
import { exportResponse, messageResponse, searchResponse } from './read.ts'
import { SchemaSources } from './schema-sources.ts'
import {
  DecodedMessage,
  ExportResponse,
  Formats,
  MAX_SCAN_BODY_SIZE,
  messageParams,
  ScanResponse,
  TopicScanRequest,
} from './schemas.ts'
import { SendRequest, SendResponse, send } from './send.ts'
import { latestSchema, SubjectQuery, SubjectResponse } from './subjects.ts'

const MESSAGES = `${TOPIC}/messages`
const MAX_SEND_BODY_SIZE = 8 * 1024 * 1024

export function messageRoutes(context: AdminContext): Route[] {
  const { services, localClient } = context
  const clientFor = async (caller: Caller, operation: 'read' | 'write', topic: string) => {
    await authorizeUnmanaged(context, caller, operation, 'topic', topic)
    return localClient.as(caller)
  }
  const sources = new SchemaSources(services, context.registry)
  const optionsFor = (caller: Caller, signal: AbortSignal) => ({ signal, schemas: sources.finderFor(caller, signal) })
  return [
    route({
      method: 'POST',
      paths: [`${MESSAGES}/search`],
      summary: 'Runs one step of browsing or searching, without consuming; large values are truncated',
      access: 'domain:user',
      params: TopicParams,
      body: TopicScanRequest,
      maxBodySize: MAX_SCAN_BODY_SIZE,
      pool: 'searches',
      responses: { 200: ScanResponse },
      audit: null,
      handle: async ({ caller, params: { topic }, body, request: { signal } }) =>
        searchResponse(await clientFor(caller, 'read', topic), topic, body, optionsFor(caller, signal)),
    }),
    route({
      method: 'POST',
      paths: [`${MESSAGES}/export`],
      summary: 'Runs one step of an export as JSON lines, partition by partition and by default oldest first',
      access: 'domain:user',
      params: TopicParams,
      body: TopicScanRequest,
      maxBodySize: MAX_SCAN_BODY_SIZE,
      pool: 'searches',
      responses: { 200: ExportResponse },
      audit: null,
      handle: async ({ caller, params: { topic }, body, request: { signal } }) =>
        exportResponse(await clientFor(caller, 'read', topic), topic, body, optionsFor(caller, signal)),
    }),
    route({
      method: 'GET',
      paths: [`${MESSAGES}/{partition}/{offset}`],
      summary: 'Reads one whole message',
      access: 'domain:user',
      params: Type.Object({ topic: TopicName, ...messageParams }),
      query: Formats,
      pool: 'searches',
      responses: { 200: DecodedMessage },
      audit: null,
      async handle({ caller, params: { topic, ...place }, query, request: { signal } }) {
        const kafka = await clientFor(caller, 'read', topic)
        return messageResponse(kafka, topic, { ...query, ...place }, optionsFor(caller, signal))
      },
    }),
    route({
      method: 'GET',
      paths: [`${MESSAGES}/schema`],
      summary: "Gives a subject's latest schema, from the registry by which messages are sent; null if there is none",
      access: 'domain:user',
      params: TopicParams,
      query: SubjectQuery,
      responses: { 200: SubjectResponse },
      audit: null,
      async handle({ caller, params: { topic }, query: { subject }, request: { signal } }) {
        await authorizeUnmanaged(context, caller, 'describe', 'topic', topic)
        return jsonResponse(200, await latestSchema(sources.finderFor(caller, signal), subject))
      },
    }),
    route({
      method: 'POST',
      paths: [MESSAGES],
      summary: 'Sends a message',
      access: 'domain:user',
      params: TopicParams,
      body: SendRequest,
      maxBodySize: MAX_SEND_BODY_SIZE,
      responses: { 201: SendResponse },
      audit: null,
      async handle({ caller, params: { topic }, body, request: { signal } }) {
        const kafka = await clientFor(caller, 'write', topic)
        return jsonResponse(201, await send(services, kafka, topic, body, sources.finderFor(caller, signal)))
      },
    }),
    route({
      method: 'POST',
      paths: [`${MESSAGES}/import`],
      summary: 'Sends the body, which is JSON lines as an export has them: at most 10,000 lines and 8 MiB',
      access: 'domain:user',
      params: TopicParams,
      query: ImportQuery,
      maxBodySize: MAX_SEND_BODY_SIZE,
      responses: { 200: Type.Object({ count: Type.Integer() }) },
      audit: null,
      async handle({ caller, params: { topic }, query, rawBody }) {
        const kafka = await clientFor(caller, 'write', topic)
        return jsonResponse(200, { count: await importLines(services, kafka, topic, rawBody, query) })
      },
    }),
  ]
}
