// Makes a call that can be repeated at the leader of each partition of a topic, and outlasts a change of leader.

import type { TopicImage } from '../../broker/metadata/image.ts'
import { retry } from '../../host/scheduling/retry.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import { type QueueContext, topicImage } from './context.ts'
import { kafkaFailure } from './errors.ts'

const RETRY = { firstMs: 10, maxMs: 500 }
const TIME_LIMIT_MS = 15_000

type Answered = { readonly errorCode: number; readonly errorMessage?: string }

/** `problem` begins the message of the ServiceError that is thrown if a call does not succeed in time. */
export function atEachLeader<Response extends Answered>(
  context: QueueContext,
  caller: ProjectCaller,
  name: string,
  problem: string,
  call: (topic: TopicImage, index: number) => Promise<Response>,
): Promise<Response[]> {
  const topic = topicImage(context, name)
  return Promise.all(
    topic.partitions.map((_state, index) => atLeader(context, caller, problem, () => call(topic, index))),
  )
}

/** As `atEachLeader`, for one partition. */
export function atLeader<Response extends Answered>(
  { services: { host } }: QueueContext,
  caller: ProjectCaller,
  problem: string,
  call: () => Promise<Response>,
): Promise<Response> {
  const deadlineMs = host.clock.monotonic() + TIME_LIMIT_MS
  const isRetried = (error: unknown) => error instanceof CommonError && error.reason === 'unavailable'
  return retry(host, { ...RETRY, deadlineMs, isRetried }, async () => {
    caller.confirm()
    const response = await call()
    if (response.errorCode === ErrorCode.NONE) return response
    throw kafkaFailure(problem, response.errorCode, response.errorMessage)
  })
}
