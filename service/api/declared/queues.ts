// Plans the queues of a resource file and their groups. References between queues are set last, so the file may
// declare the queues in any order.

import { LIMIT_NAMES, normalLimits } from '../../../protocol/group-limits.ts'
import { modeOfName, nameMistake } from '../../../protocol/queue-name.ts'
import {
  changedBackoffFields,
  defaultBackoffFields,
  defaultFields,
  defaultRetries,
  FIRST_GROUP,
  isKafkaMode,
  NUMBERS,
} from '../../../protocol/queue-settings.ts'
import { labelRuleOf, type QueueMode } from '../../queues/definition.ts'
import type { ShownGroup } from '../dms/queues/groups.ts'
import type { ShownQueue } from '../dms/queues/queues.ts'
import type { Path } from './mistakes.ts'
import { type Change, difference, initially, type Plan, type RestApi, type Target } from './plan.ts'
import type { DeclaredQueue } from './schema.ts'

const ALL_SOURCES = '*'

interface Project {
  readonly plan: Plan
  readonly rest: RestApi
  readonly queuesPath: string
  readonly existing: ReadonlyMap<string, ShownQueue>
  readonly declared: ReadonlyMap<string, DeclaredQueue>
  /** By name. A queue is added when it has been created. */
  readonly ids: Map<string, string>
}

export async function planQueues(plan: Plan, target: Target, queues: readonly DeclaredQueue[]): Promise<void> {
  if (queues.length === 0) return
  const rest = await target.rest()
  const queuesPath = `/v2/${rest.projectId}/queues`
  const listed = (await rest.call<{ queues: ShownQueue[] }>('GET', queuesPath)).queues
  const project: Project = {
    plan,
    rest,
    queuesPath,
    existing: new Map(listed.map((queue) => [queue.name, queue])),
    declared: new Map(queues.map((queue) => [queue.name, queue])),
    ids: new Map(listed.map(({ name, id }) => [name, id])),
  }
  // A dead letter queue must take larger messages before its sources do.
  const isSource = (queue: DeclaredQueue) => Number(queue.dead_letter_queue !== undefined)
  const ordered = queues
    .map((queue, index) => ({ queue, path: ['queues', index] }))
    .sort((a, b) => isSource(a.queue) - isSource(b.queue))
  for (const { queue, path } of ordered) {
    const found = project.existing.get(queue.name)
    checkQueue(project, path, queue)
    if (found === undefined) {
      planCreation(project, path, queue)
      planLimits(project, path, queue, [])
    } else {
      planSettings(project, path, queue, found)
      await planGroups(project, path, queue, found)
      planSqsGroup(project, path, queue, found)
    }
  }
  for (const { queue, path } of ordered) planAllowedSources(project, path, queue)
  for (const { queue, path } of ordered) planDeadLetterQueue(project, path, queue)
}

/** undefined if the queue neither exists nor is declared. */
function modeOf({ existing, declared }: Project, name: string): QueueMode | undefined {
  const queue = declared.get(name)
  return existing.get(name)?.queue_mode ?? (queue && (queue.queue_mode ?? modeOfName(name)))
}

/** The routes of queues cannot validate without changing, so their rules across fields are checked here beforehand. */
function checkQueue(project: Project, path: Path, queue: DeclaredQueue): void {
  const { name, defaults = 'rest', backoff, dead_letter_queue: letters } = queue
  const refuse = (field: keyof DeclaredQueue, text: string) => project.plan.mistakes.add([...path, field], text)
  const mode = modeOf(project, name)!
  if ((queue.queue_mode ?? mode) !== mode) refuse('queue_mode', `the queue ${name} is ${mode}, which cannot change`)
  const found = project.existing.get(name)
  if (found !== undefined && (queue.partition_count ?? found.partition_count) !== found.partition_count) {
    refuse('partition_count', `the queue ${name} has ${found.partition_count}, which cannot change`)
  }
  const wrongName = nameMistake(name, mode)
  if (wrongName !== null) refuse('name', wrongName)
  if (queue.expire === false && isKafkaMode(mode)) refuse('expire', 'the messages of a Kafka mode always expire')
  if (queue.fair && mode === 'FIFO') refuse('fair', 'a FIFO queue cannot be fair')
  if (queue.priorities && mode !== 'NORMAL') refuse('priorities', `priorities would break the order of a ${mode} queue`)
  for (const field of ['max_attempts', 'delay_time'] as const) {
    if (queue[field] && isKafkaMode(mode)) refuse(field, `${field} is only for NORMAL and FIFO queues`)
  }
  const usualAttempts = queue.redrive_policy === 'disable' ? undefined : defaultRetries(defaults, mode)?.attempts
  const attempts = queue.max_attempts ?? (found ? found.max_attempts : usualAttempts)
  if (queue.redrive_policy === 'disable' && attempts !== undefined) {
    refuse('redrive_policy', `the queue ${name} has max_attempts, and so dead letters`)
  }
  const currentBackoff = found ? found.backoff : defaultBackoffFields(defaults, mode)
  const nextBackoff = backoff && changedBackoffFields(currentBackoff, backoff)
  if (typeof nextBackoff === 'string') refuse('backoff', nextBackoff)
  const isSqsGroup = queue.groups?.some((group) => group.name === queue.sqs_group && group.mode !== 'broadcast')
  if (queue.sqs_group !== undefined && !isSqsGroup) refuse('sqs_group', 'sqs_group must name a shared group in groups')
  const unknown = queue.allowed_sources?.find((one) => one !== ALL_SOURCES && modeOf(project, one) === undefined)
  if (unknown !== undefined) refuse('allowed_sources', `there is no queue ${unknown}`)
  if (letters === undefined) return
  const sources = project.declared.get(letters)?.allowed_sources ?? [ALL_SOURCES]
  const refuseLetters = (text: string) => refuse('dead_letter_queue', text)
  if (modeOf(project, letters) === undefined) refuseLetters(`there is no queue ${letters}`)
  else if (letters === name || modeOf(project, letters) !== mode) refuseLetters(`it must be another ${mode} queue`)
  else if (attempts === undefined) refuseLetters('a dead_letter_queue needs max_attempts')
  else if (!sources.includes(name) && !sources.includes(ALL_SOURCES)) refuseLetters(`${letters} does not allow ${name}`)
  else if (lacksRoom(project, queue, letters)) refuseLetters(`${letters} needs the same defaults or max_msg_size_byte`)
}

/** Whether a new dead letter queue would be too small for the source's messages. */
function lacksRoom(project: Project, source: DeclaredQueue, letters: string): boolean {
  const sizeOf = (queue: DeclaredQueue) => settingsOf(project, queue).max_msg_size_byte
  const isLarge = (sizeOf(source) ?? 0) > NUMBERS.maxMessageSize.default
  return isLarge && !project.existing.has(letters) && sizeOf(project.declared.get(letters)!) === undefined
}

/** Those that one request can change. */
function settingsOf(project: Project, queue: DeclaredQueue) {
  const { name, queue_mode, defaults, partition_count, groups, sqs_group, dead_letter_queue, allowed_sources, ...own } =
    queue
  return { ...defaultFields(defaults, modeOf(project, name)!), ...own }
}

function planCreation(project: Project, path: Path, queue: DeclaredQueue): void {
  const { name, defaults = 'rest', groups = [{ name: FIRST_GROUP[defaults] }], partition_count, sqs_group } = queue
  const fields = { queue_mode: modeOf(project, name), partition_count, ...settingsOf(project, queue), sqs_group }
  const differences = initially({ ...fields, groups: groups.map((group) => group.name).join(' ') })
  const make = async () => {
    const body = { name, defaults, groups, ...fields }
    project.ids.set(name, (await project.rest.call<{ id: string }>('POST', project.queuesPath, body)).id)
  }
  project.plan.changes.push({ path, action: 'create', type: 'queue', name, differences, make })
}

/** `body` is called when the change is made, because only then are the ids of new queues known. */
function planUpdate(
  { plan, rest, queuesPath, ids }: Project,
  change: Omit<Change, 'action' | 'type' | 'make'>,
  body: () => object,
): void {
  const make = () => rest.call('PATCH', `${queuesPath}/${ids.get(change.name)}`, body())
  plan.changes.push({ ...change, action: 'update', type: 'queue', make })
}

function planSettings(project: Project, path: Path, queue: DeclaredQueue, found: ShownQueue): void {
  const settings = settingsOf(project, queue)
  const { backoff, expire, retention_seconds: retention } = settings
  const wanted = { ...settings, ...(backoff && { backoff: changedBackoffFields(found.backoff, backoff) }) }
  const shown: Readonly<Record<string, unknown>> = found
  const hasBackoff =
    backoff?.initial_delay === 0
      ? found.backoff === undefined
      : Object.entries(backoff ?? {}).every(([field, value]) => Reflect.get(found.backoff ?? {}, field) === value)
  const changed = Object.entries(wanted).filter(([field, value]) =>
    field === 'backoff' ? !hasBackoff : shown[field] !== value,
  )
  if (changed.length === 0) return
  const isRetentionNew = changed.some(([field]) => field === 'retention_seconds')
  // A retention alone would turn the expiry on.
  const body = { ...Object.fromEntries(changed), ...(isRetentionNew && { expire }) }
  const isShorter = isRetentionNew && retention! < (found.retention_seconds ?? found.reservation * 60)
  const losesRecords = isShorter || (!found.expire && (expire ?? isRetentionNew))
  const change = {
    path: [...path, isShorter ? 'retention_seconds' : changed[0]![0]],
    name: queue.name,
    differences: changed.map(([field, value]) => difference(field, shown[field], value)),
    losesRecords,
  }
  planUpdate(project, change, () => body)
}

const listGroups = async (rest: RestApi, groupsPath: string): Promise<ShownGroup[]> =>
  (await rest.call<{ groups: ShownGroup[] }>('GET', `${groupsPath}?include_messages_num=false`)).groups

async function planGroups(project: Project, path: Path, queue: DeclaredQueue, { id }: ShownQueue) {
  const { plan, rest, queuesPath } = project
  if (queue.groups === undefined) return
  const groupsPath = `${queuesPath}/${id}/groups`
  const listed = await listGroups(rest, groupsPath)
  const ruleOf = ({ tags = [], tag_type = 'or' }: Partial<ShownGroup>) => JSON.stringify(labelRuleOf(tags, tag_type))
  for (const [index, group] of queue.groups.entries()) {
    const { name: groupName, limits, ...fields } = group
    const [at, name] = [[...path, 'groups', index], `${queue.name}/${groupName}`]
    const found = listed.find((one) => one.name === groupName)
    if (found === undefined) {
      const make = () => rest.call('POST', groupsPath, { groups: [{ tags: [], name: groupName, ...fields }] })
      plan.changes.push({ path: at, action: 'create', type: 'group', name, differences: initially(fields), make })
    } else if ((group.mode ?? found.mode) !== found.mode || (group.tags?.length && ruleOf(group) !== ruleOf(found))) {
      plan.mistakes.add(at, `the group ${name} exists with another mode or other tags, which cannot change`)
    }
  }
  planLimits(project, path, queue, listed)
}

/** A group's `limits` are declared as a whole, so `{}` removes them. */
function planLimits({ plan, rest, queuesPath, ids }: Project, path: Path, queue: DeclaredQueue, found: ShownGroup[]) {
  for (const [index, { name, mode, limits }] of (queue.groups ?? []).entries()) {
    if (limits === undefined) continue
    const [at, wanted] = [[...path, 'groups', index, 'limits'], normalLimits(limits)]
    const existing = found.find((one) => one.name === name)
    if (typeof wanted === 'string') {
      plan.mistakes.add(at, wanted)
      continue
    }
    const differences = LIMIT_NAMES.filter((one) => existing?.limits?.[one] !== wanted[one]).map((one) =>
      difference(one, existing?.limits?.[one], wanted[one] ?? 'none'),
    )
    if (differences.length === 0) continue
    if ((mode ?? existing?.mode) === 'broadcast') plan.mistakes.add(at, 'a broadcast group cannot have limits')
    const make = async () => {
      const groupsPath = `${queuesPath}/${ids.get(queue.name)}/groups`
      const group = (await listGroups(rest, groupsPath)).find((one) => one.name === name)
      await rest.call('PUT', `${groupsPath}/${group?.id}/limits`, wanted)
    }
    plan.changes.push({ path: at, action: 'update', type: 'group', name: `${queue.name}/${name}`, differences, make })
  }
}

function planSqsGroup(project: Project, path: Path, { name, sqs_group }: DeclaredQueue, found: ShownQueue): void {
  if (sqs_group === undefined || sqs_group === found.sqs_group) return
  const differences = [difference('sqs_group', found.sqs_group, sqs_group)]
  planUpdate(project, { path: [...path, 'sqs_group'], name, differences }, () => ({ sqs_group }))
}

const nameOf = ({ existing }: Project, id: string): string =>
  [...existing.values()].find((queue) => queue.id === id)?.name ?? id

function planAllowedSources(project: Project, path: Path, { name, allowed_sources: wanted }: DeclaredQueue): void {
  if (wanted === undefined) return
  const listed = (names: readonly string[]) =>
    names.includes(ALL_SOURCES) ? [ALL_SOURCES] : [...new Set(names)].sort()
  const ids = project.existing.get(name)?.allowed_source_ids ?? [ALL_SOURCES]
  const change = difference('allowed_sources', listed(ids.map((id) => nameOf(project, id))), listed(wanted))
  if (change.from === change.to) return
  planUpdate(project, { path: [...path, 'allowed_sources'], name, differences: [change] }, () => ({
    allowed_source_ids: listed(wanted).map((one) => project.ids.get(one) ?? one),
  }))
}

function planDeadLetterQueue(project: Project, path: Path, { name, dead_letter_queue: wanted }: DeclaredQueue): void {
  const id = project.existing.get(name)?.dead_letter_queue_id
  const current = id && nameOf(project, id)
  if (wanted === undefined || wanted === current) return
  const differences = [difference('dead_letter_queue', current, wanted)]
  planUpdate(project, { path: [...path, 'dead_letter_queue'], name, differences }, () => ({
    dead_letter_queue_id: project.ids.get(wanted),
  }))
}
