// The background task of a reassignment. The instance's controller moves the replicas by itself. The task ends, and the
// throttles go, when the node that started it sees the end; if that node has stopped, when the tasks are next read.

import { createHash } from 'node:crypto'
import { isEnding } from '../../../../../broker/api/service-port.ts'
import { CatalogUnavailable } from '../../../../../broker/coordinator/catalog/entries.ts'
import {
  electPreferredLeaders,
  listReassignments,
  removeFinishedThrottles,
  startReassignments,
} from '../../../../../client/admin/reassignments.ts'
import { findTopics, type TopicDescription } from '../../../../../client/admin/topics.ts'
import { ClientError } from '../../../../../client/errors.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { partitionKey } from '../../../../../client/partitions.ts'
import type { Move } from '../../../../../client/planner/layout.ts'
import { holdAndSleep } from '../../../../../client/retries.ts'
import type { Named } from '../../../../caller.ts'
import { ServiceError } from '../../../../errors.ts'
import { type ApiFailure, badRequest } from '../../../../http/failure.ts'
import type { InstanceContext } from '../../../../instances/context.ts'
import type { Instance, Task } from '../../../../instances/definition.ts'
import { newTask, withTask, withTaskEnded } from '../../../../instances/tasks.ts'
import { INSTANCE_ERROR } from '../errors.ts'

const TASK_NAME = 'kafkaReassignment'
const POLL_INTERVAL_MS = 1000
/** The task is recorded before its moves start, so for this long their absence is no failure. */
const START_TIME_MS = 60_000

interface Params {
  /** The partition count of each topic at the start. */
  readonly topics: readonly { readonly topic: string; readonly partitions: number }[]
  readonly throttle: number | null
  /** A digest of the wanted replicas, whose list could outgrow the instance's definition. */
  readonly plan: string
}

const runningTask = ({ tasks }: Instance): Task | undefined =>
  tasks.find(({ name, status }) => name === TASK_NAME && status === 'EXECUTING')

const digestOf = (replicas: unknown): string => createHash('sha256').update(JSON.stringify(replicas)).digest('hex')

export interface Reassignment {
  readonly topics: readonly TopicDescription[]
  readonly moves: readonly Move[]
  /** Bytes per second. */
  readonly throttle: number | null
}

/** Resolves to the task's id once the moves have started. `stopped` aborts when the node stops. */
export async function startReassignment(
  context: InstanceContext,
  { instance, client }: { readonly instance: Instance; readonly client: KafkaClient },
  user: Named,
  { topics, moves, throttle }: Reassignment,
  stopped: AbortSignal,
): Promise<string> {
  const targets = new Map(moves.map((move) => [partitionKey(move), move.to]))
  const params: Params = {
    topics: topics.map(({ name, partitions }) => ({ topic: name, partitions: partitions.length })),
    throttle,
    plan: digestOf(
      topics.map(({ partitions }) => partitions.map((one) => targets.get(partitionKey(one)) ?? one.replicas)),
    ),
  }
  const task = newTask(context.services.host, user, TASK_NAME, params)
  const started = await context.store.update(instance.id, (current) => {
    if (runningTask(current) !== undefined) throw stillRunning()
    return withTask(current, task)
  })
  try {
    const [failure] = await startReassignments(client, moves, { throttle })
    if (failure !== undefined) throw failure.error
    await settleReassignments(context, started)
  } finally {
    // Also after a failure, since some of the moves may be running.
    void watch(context, instance.id, task.id, stopped)
  }
  return task.id
}

export const stillRunning = (): ApiFailure =>
  badRequest(INSTANCE_ERROR.jobRunning, 'A reassignment is in progress in this instance.')

/** Ends the task of a reassignment that is over. Resolves to the current definition, also if the instance is down. */
export async function settleReassignments(context: InstanceContext, instance: Instance): Promise<Instance> {
  const task = runningTask(instance)
  if (task === undefined) return instance
  const { host } = context.services
  try {
    const status = await conclude(await context.clients.service(instance), task)
    if (status === 'EXECUTING') return instance
    return await context.store.update(instance.id, (current) =>
      runningTask(current)?.id === task.id ? withTaskEnded(current, task.id, status, host.clock.now()) : null,
    )
  } catch (error) {
    if (!(error instanceof ClientError || error instanceof ServiceError || error instanceof CatalogUnavailable))
      throw error
    host.logger.debug('the state of a reassignment is unknown', { instance: instance.id, reason: error.message })
    return instance
  }
}

async function conclude(client: KafkaClient, task: Task): Promise<Task['status']> {
  const { topics, plan }: Params = JSON.parse(task.params)
  const names = topics.map(({ topic }) => topic)
  if ((await listReassignments(client)).some(({ topic }) => names.includes(topic))) return 'EXECUTING'
  const found = new Map((await findTopics(client, names)).map(({ name, partitions }) => [name, partitions]))
  const partitions = topics.map(({ topic, partitions: count }) => found.get(topic)?.slice(0, count) ?? [])
  const isAsPlanned = digestOf(partitions.map((own) => own.map(({ replicas }) => replicas))) === plan
  if (!isAsPlanned && client.host.clock.now() - task.createdAtMs < START_TIME_MS) return 'EXECUTING'
  await removeFinishedThrottles(client)
  if (!isAsPlanned) return 'FAILED'
  // A preferred leader that is not in sync gets its partition later, from the controller's own balancing.
  await electPreferredLeaders(client, partitions.flat())
  return 'SUCCESS'
}

async function watch(context: InstanceContext, instanceId: string, taskId: string, stopped: AbortSignal) {
  const { host } = context.services
  try {
    for (;;) {
      const instance = context.store.get(instanceId)
      if (instance === undefined || isEnding(instance) || runningTask(instance)?.id !== taskId) return
      await holdAndSleep(host, POLL_INTERVAL_MS, stopped)
      await settleReassignments(context, instance)
    }
  } catch (error) {
    if (!stopped.aborted) host.logger.error('a reassignment is no longer watched', { instance: instanceId, error })
  }
}
