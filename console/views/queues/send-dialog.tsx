// Sends one message to a queue, new or from a copy of another.

import { useState } from 'preact/hooks'
import type { SendResult } from '../../../service/api/dms/queues/send.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { isJson } from '../messages/payload.ts'
import { draftMembers, draftOf, MAX_NAME_LENGTH, MessageFields } from './message-fields.tsx'
import { isKafkaMode, labelsFault, type Queue, queueUrl } from './queue.ts'

const MAX_DELAY_SECONDS = 7 * 24 * 3600
const ATTRIBUTES_HEADER = 'dms.attributes'
const KEY_HEADER = 'dms.key'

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
      attributes: attributesText(original),
    }),
  )
  const [delay, setDelay] = useState('')
  const [deduplicationId, setDeduplicationId] = useState('')
  const canDelay = !isKafkaMode(queue.queue_mode)

  const send = async () => {
    const delayMs = delay === '' ? queue.delay_time : Math.round(Number(delay) * 1000)
    const options = `"delay_time":${delayMs},"deduplication_id":${JSON.stringify(deduplicationId || null)}`
    const rawBody = `{"return_id":true,"messages":[{${draftMembers(draft)},${options}}]}`
    const { messages } = await api<{ messages: SendResult[] }>('POST', queueUrl(queue, '/messages'), {
      rawBody,
    })
    if (messages[0]?.duplicate) toast('The message is a duplicate, and was not stored again', 'warning')
    else toast(delayMs > 0 ? `Sent the message; it is due in ${formatDuration(delayMs)}` : 'Sent the message')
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
      <MessageFields draft={draft} onChange={setDraft} keyHint={keyHint}>
        <Columns>
          <TextField
            label="Delay in seconds"
            type="number"
            min={0}
            max={MAX_DELAY_SECONDS}
            step="any"
            disabled={!canDelay}
            placeholder={String(queue.delay_time / 1000)}
            hint={canDelay ? 'At most 7 days' : 'Only standard and FIFO queues delay messages'}
            value={delay}
            onChange={setDelay}
          />
          <TextField
            label="De-duplication id"
            mono
            maxLength={MAX_NAME_LENGTH}
            hint={`A repetition within ${formatDuration(queue.deduplication_window * 1000)} is not stored`}
            value={deduplicationId}
            onChange={setDeduplicationId}
          />
        </Columns>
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
