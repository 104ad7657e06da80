// Sends one message to a queue, new or from a copy of another.

import { useState } from 'preact/hooks'
import type { SendResult } from '../../../service/api/dms/queues/send.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { type Pair, PairsField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { isJson, membersOf } from '../messages/payload.ts'
import { isKafkaMode, labelsFault, labelsIn, type Queue, queueUrl } from './queue.ts'

const MAX_DELAY_SECONDS = 7 * 24 * 3600
const MAX_NAME_LENGTH = 128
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
  const oldAttributes = attributesText(original)
  const [body, setBody] = useState(original?.value?.data ?? '')
  const [labels, setLabels] = useState(original?.labels.join(', ') ?? '')
  const [delay, setDelay] = useState('')
  const [key, setKey] = useState(headerText(original, KEY_HEADER) ?? '')
  const [deduplicationId, setDeduplicationId] = useState('')
  const [attributes, setAttributes] = useState(pairsOf(oldAttributes))
  const canDelay = !isKafkaMode(queue.queue_mode)

  const send = async () => {
    const isUnchanged = JSON.stringify(attributes) === JSON.stringify(pairsOf(oldAttributes))
    const attributeText = isUnchanged ? oldAttributes : attributesJson(attributes, oldAttributes)
    const delayMs = delay === '' ? queue.delay_time : Math.round(Number(delay) * 1000)
    // Written as text, so that numbers keep every digit.
    const members = [
      `"body":${isJson(body) ? body : JSON.stringify(body)}`,
      `"attributes":${attributeText === '{}' ? 'null' : attributeText}`,
      `"tags":${JSON.stringify(labelsIn(labels))}`,
      `"delay_time":${delayMs}`,
      `"key":${JSON.stringify(key || null)}`,
      `"deduplication_id":${JSON.stringify(deduplicationId || null)}`,
    ]
    const rawBody = `{"return_id":true,"messages":[{${members.join()}}]}`
    const { messages } = await api<{ messages: SendResult[] }>('POST', queueUrl(queue, '/messages'), {
      rawBody,
    })
    if (messages[0]?.duplicate) toast('The message is a duplicate, and was not stored again', 'warning')
    else toast(delayMs > 0 ? `Sent the message; it is due in ${formatDuration(delayMs)}` : 'Sent the message')
    onSent()
  }
  const isText = body !== '' && !isJson(body)
  const textHint = /^\s*[[{]/.test(body) ? 'This is not valid JSON, and is sent as a string.' : 'Sent as a JSON string.'
  return (
    <FormDialog
      title={`Send a message to ${queue.name}`}
      description={original && 'This is a new message, which every group gets.'}
      size="wide"
      submitLabel="Send"
      canSubmit={labelsFault(labels) === null}
      onSubmit={send}
      onClose={onClose}
    >
      {original?.value?.encoding === 'base64' && (
        <Notice tone="warning">The original is binary. This sends its base64 form, as a string.</Notice>
      )}
      <TextArea
        label="Body"
        mono
        required
        rows={8}
        placeholder='{"order": 1}'
        hint={isText ? textHint : 'JSON, or any text'}
        value={body}
        onChange={setBody}
      />
      <Columns>
        <TextField
          label="Labels"
          mono
          hint="Up to three, separated by commas"
          error={labelsFault(labels)}
          value={labels}
          onChange={setLabels}
        />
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
      </Columns>
      <Columns>
        <TextField
          label="Key"
          mono
          maxLength={MAX_NAME_LENGTH}
          hint={
            queue.queue_mode === 'FIFO'
              ? 'Messages with one key are delivered in order'
              : 'Only a FIFO queue keeps the order per key'
          }
          value={key}
          onChange={setKey}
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
      <PairsField label="Attributes" noun="attribute" value={attributes} onChange={setAttributes} />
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

const shownValue = (source: string): string => (source.startsWith('"') ? JSON.parse(source) : source)

export function pairsOf(text: string): readonly Pair[] {
  return membersOf(text).map(({ name, source }) => ({ name, value: shownValue(source) }))
}

/** An unchanged value keeps its type and its digits. A repeated name stays repeated, and the broker refuses it. */
export function attributesJson(pairs: readonly Pair[], oldText: string): string {
  const old = membersOf(oldText)
  const sourceOf = ({ name, value }: Pair) =>
    old.find((one) => one.name === name && shownValue(one.source) === value)?.source ?? JSON.stringify(value)
  const filled = pairs.filter(({ name, value }) => name !== '' || value !== '')
  return `{${filled.map((pair) => `${JSON.stringify(pair.name)}:${sourceOf(pair)}`).join()}}`
}
