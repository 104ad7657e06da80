// Creates, finds, changes and deletes queues. Each operation authorizes its caller, and resolves when it is in effect.

import { awaitsUpgrade } from '../../broker/api/service-port.ts'
import { earliestTime } from '../../host/earliest-time.ts'
import {
  ATTEMPTS,
  type Backoff,
  changedBackoff,
  type DefaultSet,
  defaultRetries,
  FIRST_GROUP,
  isKafkaMode,
  NUMBERS,
  sqsDefaults,
} from '../../protocol/queue-settings.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid, unavailable } from '../errors.ts'
import { newUuid } from '../uuid.ts'
import { applied, type QueueContext, redefine } from './context.ts'
import { checkDeadLetterQueue, checkRoomForDeadLetters, withInheritedSources } from './dead-letter-queues.ts'
import { deadLetterName, type Group, labelRuleOf, type Queue, type QueueMode } from './definition.ts'
import { QueueError } from './errors.ts'
import { wantsFairness } from './fairness.ts'
import { type NewGroup, withGroups } from './manage-groups.ts'
import type { Action } from './policies.ts'
import { layoutOnEnabling } from './priorities.ts'
import { lettersExpiredUntilMs } from './reconcile/resources.ts'
import { checkSettings, type QueueSettings, settingsOf, wholeHours } from './settings.ts'
import { checkSqsGroup } from './sqs-group.ts'
import { withTags } from './tags.ts'
import { checkTopics } from './topic-check.ts'

/** AWS has no limit on queues, and its users give most of theirs a dead letter queue. */
const SQS_QUOTA = 1000
const SQS_GROUP: NewGroup = { name: FIRST_GROUP.sqs, isBroadcast: false, labelRule: labelRuleOf([], 'or') }

type Optional<Members> = { readonly [Name in keyof Members]?: Members[Name] | undefined }

/** An absent member keeps its value, or has its default in a new queue. So do those of `backoff` and `attributes`. */
export interface QueueChange extends Optional<Omit<QueueSettings, 'backoff'>> {
  readonly backoff?: Partial<Backoff> | undefined
  readonly description?: string | undefined
  /** Naming a dead letter queue implies it. */
  readonly hasDeadLetters?: boolean | undefined
  readonly maxConsumeCount?: number | undefined
}

export interface NewQueue extends QueueChange {
  readonly name: string
  readonly mode: QueueMode
  readonly defaults?: DefaultSet | undefined
  readonly groups?: readonly NewGroup[] | undefined
  readonly tags?: Queue['tags']
  readonly partitionCount?: number | undefined
}

/** The queue, its groups and its tags are stored in one write. */
export async function createQueue(
  context: QueueContext,
  caller: ProjectCaller,
  asked: NewQueue,
  requestId?: string,
): Promise<Queue> {
  const { host, config } = context.services
  const isSqs = asked.defaults === 'sqs'
  const { name, mode, defaults, groups = isSqs ? [SQS_GROUP] : [], tags = [], partitionCount, ...change } = asked
  const retries = defaultRetries(defaults, mode)
  const settings = { isFair: null, ...(isSqs && sqsDefaults(mode)), ...(retries && { backoff: retries.backoff }) }
  const isForwarding = isSqs && change.deadLetterQueueId != null
  const hasDefaultAttempts = change.hasDeadLetters !== false && (retries !== null || isForwarding)
  const empty: Queue = {
    id: newUuid(host.random),
    projectId: caller.project.id,
    name,
    description: '',
    mode,
    settings,
    retentionHours: wholeHours(settings.retentionMs ?? NUMBERS.retentionMs.default),
    maxConsumeCount: hasDefaultAttempts ? ATTEMPTS.default : null,
    partitionCount: partitionCountOf(context, asked),
    createdAtMs: Math.floor(host.clock.now()),
    ...(requestId !== undefined && { requestId }),
    groups: [],
    deletedGroups: [],
    tags: [],
    policies: [],
    isDeleted: false,
    version: 1,
  }
  // Its dead letter queue or its sources may have been changed through another node a moment ago.
  await context.services.catalog.sync()
  const defined = withTags(changed(context, caller, withGroups(context, empty, groups), change), tags)
  const queue = withInheritedSources(context, caller, defined)
  const hasSqsQuota = isSqs && !config.isGiven('milena.queues.max.per.project')
  const quota = hasSqsQuota ? SQS_QUOTA : config.get('milena.queues.max.per.project')
  const created = await context.store.create(caller, queue, quota)
  await applied(context, created)
  return created
}

function partitionCountOf({ services: { config } }: QueueContext, { mode, defaults, partitionCount }: NewQueue) {
  const most = mode === 'FIFO' ? 1 : config.get('milena.queues.partitions')
  if ((partitionCount ?? most) > most) {
    throw invalid(
      mode === 'FIFO'
        ? 'A FIFO queue has one partition.'
        : `milena.queues.partitions limits a queue's partitions to ${most}.`,
    )
  }
  // A quiet queue of AWS delivers its oldest message first, and the tests of applications rely on that.
  return partitionCount ?? (defaults === 'sqs' && !config.isGiven('milena.queues.partitions') ? 1 : most)
}

/** The queues of the caller's project that the caller may see, oldest first. */
export async function listQueues({ services, store, access }: QueueContext, caller: ProjectCaller): Promise<Queue[]> {
  await services.catalog.sync()
  return store.ofProject(caller.project.id).filter((queue) => access.allows(caller, 'GetQueue', queue))
}

/** Finds a queue of any project by its name, and authorizes the action. */
export async function queueNamed(
  { services, store, access }: QueueContext,
  caller: ProjectCaller,
  action: Action,
  projectId: string,
  name: string,
): Promise<Queue> {
  if (store.named(projectId, name) === undefined) await services.catalog.sync()
  const queue = store.named(projectId, name)
  try {
    if (queue !== undefined) return await access.queue(caller, action, queue.id)
  } catch (error) {
    // The message of that error has the queue's id, which would show an outsider that the name is in use.
    if (!(error instanceof QueueError && error.reason === 'unknown-queue')) throw error
  }
  throw new QueueError('unknown-queue', `The queue ${name} does not exist.`)
}

export async function changeQueue(
  context: QueueContext,
  caller: ProjectCaller,
  id: string,
  change: QueueChange,
): Promise<Queue> {
  await context.services.catalog.sync()
  const queue = await context.access.queue(caller, 'ChangeSettings', id)
  await checkTopics(context, queue, changed(context, caller, queue, change))
  const { clock } = context.services.host
  const stored = await redefine(context, caller, 'ChangeSettings', id, (next) => ({
    ...changed(context, caller, next, change),
    ...(change.deduplicationWindowMs !== undefined && { idsExpiredUntilMs: idsExpiredUntilMs(context, next) }),
    ...(change.retentionMs !== undefined && { lettersExpiredUntilMs: lettersExpiredUntilMs(next, clock.now()) }),
    changedAtMs: Math.floor(clock.now()),
  }))
  const present = context.store.get(id) ?? stored
  if (!change.hasPriorities || settingsOf(present).hasPriorities) return stored
  // reconcile/apply.ts has turned them off again, and the check finds the reason.
  await checkTopics(context, present, stored)
  throw unavailable('The partitions for the priorities could not be added. The rest of the change is in effect.')
}

function idsExpiredUntilMs({ services }: QueueContext, queue: Queue): number {
  const windowStartMs = Math.floor(earliestTime(services.host.clock)) - settingsOf(queue).deduplicationWindowMs
  return Math.max(queue.idsExpiredUntilMs ?? 0, windowStartMs)
}

export async function deleteQueue(context: QueueContext, caller: ProjectCaller, id: string): Promise<void> {
  await redefine(context, caller, 'DeleteQueue', id, (next) => ({ ...next, isDeleted: true }))
}

function changed(context: QueueContext, caller: ProjectCaller, queue: Queue, change: QueueChange): Queue {
  const { description = queue.description, hasDeadLetters: _, maxConsumeCount: __, ...asked } = change
  const given = Object.fromEntries(Object.entries(asked).filter(([, value]) => value !== undefined))
  const maxConsumeCount = attemptsAfter(queue, change)
  if (change.isFair && queue.mode === 'FIFO') throw invalid('A FIFO queue cannot be fair: it serves its keys by age.')
  // A group keeps its dead letter topic for good, so that no change of the settings loses a dead letter.
  const withDeadLetters = (group: Group): Group => {
    if (maxConsumeCount === null || group.deadLetters !== null) return group
    return { ...group, deadLetters: deadLetterName(context.services.config, group.id), version: queue.version }
  }
  const next: Queue = {
    ...queue,
    ...(asked.hasPriorities && layoutOnEnabling(context, queue)),
    description,
    retentionHours: asked.retentionMs === undefined ? queue.retentionHours : wholeHours(asked.retentionMs),
    maxConsumeCount,
    groups: queue.groups.map(withDeadLetters),
    settings: {
      ...queue.settings,
      isFair: wantsFairness(queue),
      ...given,
      ...(asked.backoff && { backoff: backoffAfter(queue, asked.backoff) }),
      ...(asked.attributes && { attributes: { ...queue.settings?.attributes, ...asked.attributes } }),
    },
  }
  const settings = settingsOf(next)
  checkSettings(settings)
  if ((asked.expires ?? asked.retentionMs) !== undefined && !settings.expires) checkKeeping(context, next)
  if (asked.sqsGroup != null) checkSqsGroup(next, asked.sqsGroup)
  if (isKafkaMode(queue.mode) && settings.delayMs > 0) throw new QueueError('delay-not-allowed')
  if (asked.deadLetterQueueId != null) checkDeadLetterQueue(context, caller, next, asked.deadLetterQueueId)
  if ((asked.deadLetterQueueId ?? asked.maxMessageSize) !== undefined) checkRoomForDeadLetters(context, next)
  return next
}

function checkKeeping({ services }: QueueContext, { mode, settings }: Queue): void {
  if (isKafkaMode(mode)) throw invalid("The messages of a queue in a Kafka mode always expire, as a topic's do.")
  // Such a node would take the retention for an expiry.
  if (settings?.retentionMs !== undefined && awaitsUpgrade(services.metadata.image.brokers, 'lastingJobs')) {
    throw invalid('A retention without an expiry needs all nodes to be upgraded.')
  }
}

function backoffAfter(queue: Queue, change: Partial<Backoff>): Backoff | null {
  const backoff = changedBackoff(settingsOf(queue).backoff, change)
  if (typeof backoff === 'string') throw invalid(`Invalid backoff: ${backoff}.`)
  return backoff.initialDelayMs === 0 ? null : backoff
}

function attemptsAfter(queue: Queue, change: QueueChange): number | null {
  const formerTargetId = settingsOf(queue).deadLetterQueueId
  const { deadLetterQueueId = formerTargetId } = change
  const hadDeadLetters = queue.maxConsumeCount !== null
  const { hasDeadLetters = hadDeadLetters || deadLetterQueueId !== null } = change
  if (!hasDeadLetters) {
    if (deadLetterQueueId !== null) throw new QueueError('dead-letter-queue', 'A dead letter queue needs dead letters.')
    if (hadDeadLetters && formerTargetId === null) throw new QueueError('dead-letters-permanent')
    if (change.maxConsumeCount !== undefined) throw new QueueError('attempts-need-dead-letters')
    return null
  }
  if (isKafkaMode(queue.mode)) throw new QueueError('dead-letters-not-allowed')
  const attempts = change.maxConsumeCount ?? queue.maxConsumeCount ?? 0
  if (attempts < ATTEMPTS.min || attempts > ATTEMPTS.max) throw new QueueError('attempts-range')
  return attempts
}
