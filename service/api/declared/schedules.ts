// Plans the schedules of a resource file. A plan names no part of a message, because a starting node logs it.

import { isBrokenJson } from '../../../protocol/broken-json.ts'
import { keepDigits, tryJson } from '../../../protocol/json.ts'
import { cronMistake, DEFAULT_TIME_ZONE, timeZoneMistake } from '../../queues/schedules/due-times.ts'
import { ADDED_ATTRIBUTES } from '../../queues/schedules/message.ts'
import type { ShownQueue } from '../dms/queues/queues.ts'
import type { ShownSchedule, WholeSchedule } from '../dms/queues/schedules.ts'
import type { Path } from './mistakes.ts'
import { type Difference, difference, type Plan, type RestApi, statusOf, type Target } from './plan.ts'
import type { DeclaredSchedule, Resources } from './schema.ts'

/** An expression has no year, so any time serves to find one that is never due. */
const ANY_TIME_MS = Date.UTC(2025, 0)
const BROKEN_BODY = 'is not valid JSON; correct it, or write it as a JSON string to send it as text'

export async function planSchedules(plan: Plan, target: Target, { schedules = [], queues = [] }: Resources) {
  if (schedules.length === 0) return
  const rest = await target.rest()
  const queuesPath = `/v2/${rest.projectId}/queues`
  const readQueues = async () => {
    const listed = await rest.call<{ queues: ShownQueue[] }>('GET', queuesPath)
    return new Map(listed.queues.map((queue) => [queue.name, queue]))
  }
  let existing = await readQueues()
  for (const [index, schedule] of schedules.entries()) {
    const { queue } = schedule
    const [path, name, wanted] = [['schedules', index], `${queue}/${schedule.name}`, requestOf(schedule)]
    const url = () => `${queuesPath}/${existing.get(queue)?.id}/schedules/${schedule.name}`
    if (!existing.has(queue) && !queues.some((one) => one.name === queue)) {
      plan.mistakes.add([...path, 'queue'], `there is no queue ${queue}`)
    }
    const found = existing.has(queue) ? await find(rest, url()) : null
    const differences = differencesOf(found, wanted)
    const isBroken = isBrokenJson(schedule.body)
    // An earlier release has accepted more expressions and bodies. A file that changes nothing must not stop a start.
    if (differences.length === 0) {
      if (isBroken) plan.notes.push(`the body of the schedule ${name} ${BROKEN_BODY}`)
      continue
    }
    if (isBroken) plan.mistakes.add([...path, 'body'], `body ${BROKEN_BODY}`)
    checkSchedule(plan, path, wanted)
    const hasPriorities = queues.find((one) => one.name === queue)?.priorities ?? existing.get(queue)?.priorities
    if ((schedule.priority ?? 'normal') !== 'normal' && !hasPriorities) {
      plan.mistakes.add([...path, 'priority'], `the queue ${queue} needs priorities: true`)
    }
    const make = async () => {
      if (!existing.has(queue)) existing = await readQueues()
      await rest.call('PUT', url(), wanted)
    }
    plan.changes.push({ path, action: found ? 'update' : 'create', type: 'schedule', name, differences, make })
  }
  // Applying a file deletes nothing, so a schedule that is renamed or moved would otherwise run twice unnoticed.
  if (!plan.changes.some(({ type, action }) => type === 'schedule' && action === 'create')) return
  const declared = new Set(schedules.map(({ queue, name }) => `${queue}/${name}`))
  for (const queue of new Set([...schedules.map((one) => one.queue), ...queues.map((one) => one.name)])) {
    if (!existing.has(queue)) continue
    const listed = await rest.call<{ schedules: ShownSchedule[] }>(
      'GET',
      `${queuesPath}/${existing.get(queue)?.id}/schedules`,
    )
    for (const { name, status } of listed.schedules) {
      if (status !== 'active' || declared.has(`${queue}/${name}`)) continue
      plan.notes.push(`the schedule ${queue}/${name} keeps sending; if a new one replaces it, delete it`)
    }
  }
}

type Request = ReturnType<typeof requestOf>

/** The members of the message are in the order in which the route shows them. */
function requestOf(schedule: DeclaredSchedule) {
  const { cron, time_zone = DEFAULT_TIME_ZONE, body, attributes = {}, tags = [], key, priority } = schedule
  const json: unknown = tryJson(body, keepDigits)
  return { cron, time_zone, message: { body: json === undefined ? body : json, attributes, tags, key, priority } }
}

function checkSchedule({ mistakes }: Plan, path: Path, { cron, time_zone: timeZone, message }: Request): void {
  const wrongZone = timeZoneMistake(timeZone)
  const mistake = wrongZone ?? cronMistake({ cron, timeZone }, ANY_TIME_MS)
  if (mistake !== null) mistakes.add([...path, wrongZone === null ? 'cron' : 'time_zone'], mistake)
  const added = ADDED_ATTRIBUTES.find((name) => Object.hasOwn(message.attributes, name))
  if (added !== undefined) mistakes.add([...path, 'attributes', added], `the schedule sets the attribute ${added}`)
}

async function find(rest: RestApi, url: string): Promise<WholeSchedule | null> {
  try {
    return await rest.call<WholeSchedule>('GET', url)
  } catch (error) {
    if (statusOf(error) === 404) return null
    throw error
  }
}

function differencesOf(found: WholeSchedule | null, wanted: Request): Difference[] {
  const timing = (['cron', 'time_zone'] as const).map((field) => difference(field, found?.[field], wanted[field]))
  const differences = timing.filter(({ from, to }) => from !== to)
  if (found !== null && JSON.stringify(found.message) !== JSON.stringify(wanted.message)) {
    differences.push(difference('message', null, 'replaced'))
  }
  if (found?.status === 'denied') differences.push(difference('owner', null, 'replaced'))
  return differences
}
