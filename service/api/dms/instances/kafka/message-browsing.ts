// The three routes of the console's message browser, for a topic of an instance. Unlike the vendor's queries in
// message-queries.ts, they return headers, and continue at a cursor. They decode by no schema, because the
// cluster's registry is not the instance's.

import { Type } from 'typebox'
import type { ProjectCaller } from '../../../../caller.ts'
import { type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { exportResponse, messageResponse, searchResponse } from '../../../milena/messages/read.ts'
import {
  DecodedMessage,
  ExportResponse,
  Formats,
  MAX_SCAN_BODY_SIZE,
  messageParams,
  ScanResponse,
  TopicScanRequest,
} from '../../../milena/messages/schemas.ts'
import { INSTANCE } from '../schemas.ts'
import { requireTopic, TopicParams } from './common.ts'

const MESSAGES = `/v2/{project_id}${INSTANCE}/topics/{topic}/messages`

export function messageBrowsingRoutes(context: InstanceContext): Route[] {
  const clientFor = async (caller: ProjectCaller, params: { instance_id: string; topic: string }) => {
    const { client } = await openInstance(context, caller, params.instance_id)
    // The client has the service's rights, with which it could read the instance's internal topics.
    await requireTopic(client, params.topic)
    return client
  }
  return [
    route({
      method: 'POST',
      paths: [`${MESSAGES}/search`],
      summary: 'Runs one step of browsing or searching a topic of an instance; large values are truncated',
      access: 'user',
      params: TopicParams,
      body: TopicScanRequest,
      maxBodySize: MAX_SCAN_BODY_SIZE,
      pool: 'searches',
      responses: { 200: ScanResponse },
      audit: null,
      handle: async ({ caller, params, body, request: { signal } }) =>
        searchResponse(await clientFor(caller, params), params.topic, body, { signal }),
    }),
    route({
      method: 'POST',
      paths: [`${MESSAGES}/export`],
      summary: 'Runs one step of an export of a topic of an instance as JSON lines',
      access: 'user',
      params: TopicParams,
      body: TopicScanRequest,
      maxBodySize: MAX_SCAN_BODY_SIZE,
      pool: 'searches',
      responses: { 200: ExportResponse },
      audit: null,
      handle: async ({ caller, params, body, request: { signal } }) =>
        exportResponse(await clientFor(caller, params), params.topic, body, { signal }),
    }),
    route({
      method: 'GET',
      paths: [`${MESSAGES}/{partition}/{offset}`],
      summary: 'Reads one whole message of an instance, with its headers',
      access: 'user',
      params: Type.Object({ ...TopicParams.properties, ...messageParams }),
      query: Formats,
      pool: 'searches',
      responses: { 200: DecodedMessage },
      audit: null,
      handle: async ({ caller, params, query, request: { signal } }) =>
        messageResponse(await clientFor(caller, params), params.topic, { ...query, ...params }, { signal }),
    }),
  ]
}
