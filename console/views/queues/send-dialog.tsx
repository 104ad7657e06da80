// Sends one message to a queue, new or from a copy of another.

import { useRef, useState } from 'preact/hooks'
import { KEY_HEADER, PRIORITY_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { SendResult } from '../../../service/api/dms/queues/send.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import { ApiError } from '../../core/http.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { DelayFields, delayTimeOf, NO_DELAY, waitMsOf } from '../messages/delay-fields.tsx'
import { hexOf, isJson } from '../messages/payload.ts'
import { draftMembers, draftOf, MAX_NAME_LENGTH, MessageFields } from './message-fields.tsx'
import { isKafkaMode, labelsFault, type Queue, queueHref, queueUrl } from './queue.ts'

const ATTRIBUTES_HEADER = 'dms.attributes'

export interface QueueSendDialogProps {
  queue: Queue
  /** A whole message to start from. */
  original?: Message
  onSent(): void
  onClose(): void
}

export function QueueSendDialog({ queue, original, onSent, onClose }: QueueSendDialogProps) {
  const [draft, setDraft] = useState(() =>
    draftOf({
      body: original?.value?.data,
      labels: original?.labels,
      key: headerText(original, KEY_HEADER),
      priority: headerText(original, PRIORITY_HEADER),
      attributes: attributesText(original),
    }),
  )
  const [delay, setDelay] = useState(NO_DELAY)
  const [deduplicationId, setDeduplicationId] = useState('')
  // With these, the message is stored once if the user sends it again after a lost response.
  const [requestId] = useState(() => hexOf(crypto.getRandomValues(new Uint8Array(16))).replaceAll(' ', ''))
  const doubtSinceMs = useRef<number | null>(null)
  const refusal = isKafkaMode(queue.queue_mode) ? 'Only standard and FIFO queues delay messages' : null

  const send = async () => {
    const delayTime = delayTimeOf(delay) ?? queue.delay_time
    const options = JSON.stringify({ delay_time: delayTime, deduplication_id: deduplicationId || null }).slice(1, -1)
    const ageMs = doubtSinceMs.current === null ? 0 : Date.now() - doubtSinceMs.current
    const request = `"return_id":true,"request_id":"${requestId}","request_age":${Math.max(0, ageMs)}`
    const rawBody = `{${request},"messages":[{${draftMembers(draft)},${options}}]}`
    const startMs = Date.now()
    const url = queueUrl(queue, '/messages')
    const { messages } = await api<{ messages: SendResult[] }>('POST', url, { rawBody }).catch((error) => {
      const status = error instanceof ApiError ? error.status : 0
      // A 409 tells the user that a repeat can no longer be recognized, so the next one is the user's decision.
      if (status === 409) doubtSinceMs.current = null
      else if (status === 0 || status >= 500) doubtSinceMs.current ??= startMs
      throw error
    })
    const { id, duplicate } = messages[0]!
    const delayMs = waitMsOf(delayTime)
    const link = { label: id!, href: queueHref(queue, '', { job: id }) }
    if (duplicate) toast('The message is a duplicate, and was not stored again.', 'warning', link)
    else toast(`Sent the message${delayMs > 0 ? `; it is due in ${formatDuration(delayMs)}` : ''}.`, 'success', link)
    onSent()
  }
  const keyHint =
    queue.queue_mode === 'FIFO'
      ? 'Messages with one key are delivered in order'
      : 'Only a FIFO queue keeps the order per key'
  return (
    <FormDialog
      title={`Send a message to ${queue.name}`}
      description={original && 'This is a new message, which every group gets.'}
      size="wide"
      submitLabel="Send"
      canSubmit={labelsFault(draft.labels) === null}
      onSubmit={send}
      onClose={onClose}
    >
      {original?.value?.encoding === 'base64' && (
        <Notice tone="warning">The original is binary. This sends its base64 form, as a string.</Notice>
      )}
      <MessageFields draft={draft} onChange={setDraft} keyHint={keyHint} hasPriorities={queue.priorities}>
        <DelayFields draft={delay} refusal={refusal} defaultMs={queue.delay_time} onChange={setDelay} />
        <TextField
          label="De-duplication id"
          mono
          maxLength={MAX_NAME_LENGTH}
          hint={`A repetition within ${formatDuration(queue.deduplication_window * 1000)} is not stored`}
          value={deduplicationId}
          onChange={setDeduplicationId}
        />
      </MessageFields>
    </FormDialog>
  )
}

const headerText = (message: Message | undefined, header: string): string | undefined =>
  message?.headers.findLast(({ name }) => name === header)?.value?.data

/** The JSON text of an object. */
function attributesText(message: Message | undefined): string {
  const text = headerText(message, ATTRIBUTES_HEADER)
  return text?.startsWith('{') && isJson(text) ? text : '{}'
}
