// Sets, shows, pauses and deletes the schedules of a queue.

import { type Static, Type } from 'typebox'
import type { JsonSource } from '../../../../client/records/json-source.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT, RawJson } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { MAX_KEY_LENGTH } from '../../../queues/message-format.ts'
import { DEFAULT_TIME_ZONE } from '../../../queues/schedules/due-times.ts'
import type { ScheduledMessage } from '../../../queues/schedules/entries.ts'
import { type Found, Schedules } from '../../../queues/schedules/manage.ts'
import { ADDED_ATTRIBUTES } from '../../../queues/schedules/message.ts'
import { auditedQueue, Labels, NAME_CHARACTERS, ownPaths, Priority, QUEUE, QueueParams } from './schemas.ts'

const SCHEDULE = `${QUEUE}/schedules/{schedule_name}`

export const ScheduleName = Type.String({ minLength: 1, maxLength: 64, ...NAME_CHARACTERS })
const ScheduleParams = Type.Object({ ...QueueParams.properties, schedule_name: ScheduleName })

const Message = Type.Object({
  body: Type.Unknown(),
  attributes: Type.Optional(Type.Object({})),
  tags: Type.Optional(Labels),
  key: Type.Optional(Type.String({ minLength: 1, maxLength: MAX_KEY_LENGTH })),
  priority: Type.Optional(Priority),
})

export const NewSchedule = Type.Object({
  cron: Type.String({ minLength: 1, maxLength: 256, description: '[SECOND] MINUTE HOUR DAY MONTH WEEKDAY' }),
  time_zone: Type.Optional(Type.String({ minLength: 1, maxLength: 64, default: DEFAULT_TIME_ZONE })),
  message: Message,
})

const ShownSchedule = Type.Object({
  name: Type.String(),
  cron: Type.String(),
  time_zone: Type.String(),
  owner: Type.String({ description: 'The user who has set it last, and with whose rights it sends' }),
  status: oneOf(['active', 'paused', 'failing', 'denied']),
  failure: Type.Optional(Type.String({ description: 'Why the status is failing or denied' })),
  next_due: Type.Optional(Type.Integer()),
  last_sent: Type.Optional(Type.Integer({ description: 'The last due time that was sent' })),
})
export type ShownSchedule = Static<typeof ShownSchedule>

const WholeSchedule = Type.Object({ ...ShownSchedule.properties, message: Type.Optional(Message) })
export type WholeSchedule = Static<typeof WholeSchedule>

const audited = ({ params }: { readonly params: Static<typeof ScheduleParams> }) => [
  ...auditedQueue({ params }),
  { type: 'schedule', name: params.schedule_name, queue: params.queue_id },
]

export function scheduleRoutes(context: QueueContext): Route[] {
  const schedules = new Schedules(context)
  const pauseRoute = (verb: 'pause' | 'resume', summary: string): Route =>
    route({
      method: 'POST',
      paths: ownPaths(`${SCHEDULE}/${verb}`),
      summary,
      access: 'user',
      params: ScheduleParams,
      responses: { 200: ShownSchedule },
      audit: { name: `${verb}Schedule`, resources: audited },
      handle: async ({ caller, params }) => {
        const changed = await schedules.setPaused(caller, params.queue_id, params.schedule_name, verb === 'pause')
        return jsonResponse(200, show(schedules, changed))
      },
    })
  return [
    route({
      method: 'PUT',
      paths: ownPaths(SCHEDULE),
      summary: "Creates or replaces a schedule, which then sends its message with the caller's rights",
      access: 'user',
      params: ScheduleParams,
      body: NewSchedule,
      responses: { 200: ShownSchedule, 201: ShownSchedule },
      audit: { name: 'setSchedule', resources: audited },
      handle: async ({ caller, params, body, source }) => {
        checkFields(source, NewSchedule.properties, 'A schedule')
        const timing = { cron: body.cron, timeZone: body.time_zone ?? DEFAULT_TIME_ZONE }
        const message = messageOf(body.message, source.member('message')!)
        const set = await schedules.set(caller, params.queue_id, params.schedule_name, timing, message)
        return jsonResponse(set.isNew ? 201 : 200, show(schedules, set))
      },
    }),
    route({
      method: 'GET',
      paths: ownPaths(`${QUEUE}/schedules`),
      summary: "Lists a queue's schedules by name, without their messages",
      access: 'read-only',
      params: QueueParams,
      responses: { 200: Type.Object({ schedules: Type.Array(ShownSchedule) }) },
      audit: null,
      handle: async ({ caller, params }) => {
        const shown: object[] = []
        const budget = new TimeBudget(context.services.host, 'bulk', 'listing schedules')
        await budget.forEach(await schedules.list(caller, params.queue_id), (one) => shown.push(show(schedules, one)))
        return jsonResponse(200, { schedules: shown })
      },
    }),
    route({
      method: 'GET',
      paths: ownPaths(SCHEDULE),
      summary: 'Shows a schedule; its owner and users who may receive also get its message',
      access: 'read-only',
      params: ScheduleParams,
      responses: { 200: WholeSchedule },
      audit: null,
      handle: async ({ caller, params }) => {
        const found = await schedules.find(caller, params.queue_id, params.schedule_name)
        const message = await schedules.messageOf(caller, found)
        return jsonResponse(200, { ...show(schedules, found), message: message ? showMessage(message) : undefined })
      },
    }),
    route({
      method: 'DELETE',
      paths: ownPaths(SCHEDULE),
      summary: 'Deletes a schedule; the messages that it has sent stay',
      access: 'user',
      params: ScheduleParams,
      responses: { 204: null },
      audit: { name: 'deleteSchedule', resources: audited },
      handle: async ({ caller, params }) => {
        await schedules.delete(caller, params.queue_id, params.schedule_name)
        return NO_CONTENT
      },
    }),
    pauseRoute('pause', 'Pauses a schedule, which stays paused when it is replaced'),
    pauseRoute('resume', 'Resumes a schedule from its next due time'),
  ]
}

const namesIn = (source: JsonSource): string[] => Array.from(source.eachMember(), ([name]) => name)

/** A misspelled `time_zone` would otherwise send at the wrong hour. */
function checkFields(source: JsonSource, known: object, what: string): void {
  if (namesIn(source).every((name) => Object.hasOwn(known, name))) return
  throw invalid(`${what} has only the fields ${Object.keys(known).join(', ')}.`)
}

function messageOf(message: Static<typeof Message>, source: JsonSource): ScheduledMessage {
  const { attributes, tags = [], key, priority } = message
  checkFields(source, Message.properties, "A schedule's message")
  const given = attributes === undefined ? undefined : source.member('attributes')
  const names = [...(given === undefined ? [] : namesIn(given)), ...ADDED_ATTRIBUTES]
  if (new Set(names).size < names.length) {
    throw invalid(`The attributes must have different names, other than ${ADDED_ATTRIBUTES.join(' and ')}.`)
  }
  return { body: source.member('body')!.text, attributes: given?.text ?? null, labels: tags, key, priority }
}

const showMessage = ({ body, attributes, labels, key, priority }: ScheduledMessage) => ({
  body: new RawJson(body),
  attributes: new RawJson(attributes ?? '{}'),
  tags: labels,
  key,
  priority,
})

function show(schedules: Schedules, found: Found) {
  const { name, cron, timeZone } = found.schedule
  const { owner, nextDueMs, sentMs, status, failure } = schedules.describe(found)
  return {
    name,
    cron,
    time_zone: timeZone,
    owner,
    status,
    failure,
    next_due: Number.isFinite(nextDueMs) ? nextDueMs : undefined,
    last_sent: sentMs,
  }
}
