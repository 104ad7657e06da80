// Finds out whether messages that a group is done with have become dead letters. The delivery state forgets how a
// message has ended, but it ends only after its dead letter is committed.

import { BROKER, MAX_CLOCK_SKEW_MS } from '../../broker/api/service-port.ts'
import { ClientError } from '../../client/errors.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { scan } from '../messages/scan.ts'
import type { QueueContext } from './context.ts'
import type { Handle } from './handles.ts'
import { originOf } from './message-format.ts'
import { MAX_LOCK_DURATION_MS } from './settings.ts'

interface Position {
  readonly partition: number
  readonly offset: number
}

/** Resolves to each message's letter. The search covers about 8 MiB from `sinceMs` on. */
export async function findDeadLetters(
  { localClient }: QueueContext,
  topic: string,
  messages: readonly Position[],
  sinceMs: number,
  isWanted = (_letter: ConsumedRecord) => true,
) {
  const isOf = ({ partition, offset }: Position, origin: ReturnType<typeof originOf>) =>
    origin.partition === partition && origin.message_offset === offset
  const present = (letter: ConsumedRecord) => letter
  const accepts = (letter: ConsumedRecord) => {
    const origin = originOf(letter)
    return messages.some((message) => isOf(message, origin)) && isWanted(letter)
  }
  const since = Math.max(0, Math.floor(sinceMs) - MAX_CLOCK_SKEW_MS)
  const request = { order: 'oldest', from_time: since, limit: messages.length } as const
  const found = await scan(localClient.as(BROKER), topic, request, { accepts, present })
  const letters = messages.map((message) => found.messages.find((letter) => isOf(message, originOf(letter))))
  return { letters, isComplete: found.cursor === null }
}

/** The outcomes of deletions that came after their messages had ended. In doubt, a deletion is refused. */
export async function judgeLateDeletions(context: QueueContext, topic: string, handles: readonly Handle[]) {
  const locks = handles.map(({ lock }) => lock)
  const receivedAtMs = handles.map(
    ({ lock, lockDurationMs = MAX_LOCK_DURATION_MS }) => lock.expiresAtMs - lockDurationMs,
  )
  try {
    const { letters, isComplete } = await findDeadLetters(context, topic, locks, Math.min(...receivedAtMs))
    return letters.map((letter) => (letter === undefined && isComplete ? 'not-in-flight' : 'expired'))
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return handles.map(() => 'unavailable' as const)
  }
}
