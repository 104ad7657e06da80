// DeleteMessage, ChangeMessageVisibility and their batch forms, which are acknowledgements and renewals of locks.

import { Type } from 'typebox'
import { type Acknowledgement, type AcknowledgementOutcome, acknowledgeEach } from '../../queues/acknowledge.ts'
import type { Queue } from '../../queues/definition.ts'
import { MAX_LOCK_DURATION_MS } from '../../queues/settings.ts'
import { groupOf, queueOfUrl } from './addresses.ts'
import { applyEach, checkedEntries, onlyResult } from './batches.ts'
import { checkRange, invalidValue, quoted, required, SqsFailure } from './errors.ts'
import { type Input, Integer, operation, optionals, type SqsCall, Text } from './operation.ts'

const entry = { ReceiptHandle: Text, VisibilityTimeout: Integer }
type Prepare = (given: Input<typeof entry>) => Acknowledgement

const deletion: Prepare = ({ ReceiptHandle }) => ({
  handle: required('ReceiptHandle', ReceiptHandle),
  status: 'success',
  followsMessage: true,
})

const renewal: Prepare = ({ ReceiptHandle, VisibilityTimeout }) => {
  const handle = required('ReceiptHandle', ReceiptHandle)
  checkRange('VisibilityTimeout', VisibilityTimeout, 0, MAX_LOCK_DURATION_MS / 1000)
  const lockDurationMs = required('VisibilityTimeout', VisibilityTimeout) * 1000
  return { handle, status: 'renew', lockDurationMs, followsMessage: true }
}

const single = (prepare: Prepare) =>
  operation({
    role: 'user',
    input: { QueueUrl: Text, ...entry },
    movesMessages: true,
    async handle(call, input) {
      const queue = await queueOfUrl(call, 'AckMessages', input.QueueUrl)
      return onlyResult(await apply(call, queue, [prepare(input)]))
    },
  })

const batch = (name: string, prepare: Prepare) =>
  operation({
    role: 'user',
    input: { QueueUrl: Text, Entries: Type.Array(optionals({ Id: Text, ...entry })) },
    movesMessages: true,
    async handle(call, input) {
      const queue = await queueOfUrl(call, 'AckMessages', input.QueueUrl)
      const entries = checkedEntries(name, input.Entries)
      return applyEach({ call, name, queueUrl: input.QueueUrl }, entries, prepare, (valid) => apply(call, queue, valid))
    },
  })

export const acknowledgeOperations = {
  DeleteMessage: single(deletion),
  DeleteMessageBatch: batch('DeleteMessageBatch', deletion),
  ChangeMessageVisibility: single(renewal),
  ChangeMessageVisibilityBatch: batch('ChangeMessageVisibilityBatch', renewal),
}

async function apply({ context, caller }: SqsCall, queue: Queue, entries: readonly Acknowledgement[]) {
  const outcomes = await acknowledgeEach(context, caller, { queueId: queue.id, groupId: groupOf(queue).id }, entries)
  // SDKs retry a request that fails, but not the entries of a batch.
  if (outcomes.every((outcome) => outcome === 'unavailable')) throw unavailable()
  return outcomes.map((outcome, index) => failureOf(queue, entries[index]!, outcome) ?? {})
}

const unavailable = () => new SqsFailure('ServiceUnavailable', 'The change may not be stored. Try again.')

function failureOf(queue: Queue, { handle, status }: Acknowledgement, outcome: AcknowledgementOutcome) {
  const isDeletion = status === 'success'
  const refusal = (reason: string) => invalidValue('ReceiptHandle', handle, reason)
  switch (outcome) {
    case 'done':
      return null
    case 'unavailable':
      return unavailable()
    case 'invalid-handle': {
      const message = `The input receipt handle "${quoted(handle)}" is not a valid receipt handle.`
      return new SqsFailure('ReceiptHandleIsInvalid', message)
    }
    case 'not-in-flight':
      return isDeletion ? null : refusal('Message does not exist or is not available for visibility timeout change.')
    case 'expired':
      // AWS lets such a deletion succeed in a standard queue, although the message comes again.
      if (isDeletion || queue.mode === 'FIFO') return refusal('The receipt handle has expired.')
      return new SqsFailure('MessageNotInflight', 'The message is not in flight.')
  }
}
