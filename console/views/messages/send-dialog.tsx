// The form that sends one message, new or from a copy of another.

import { useState } from 'preact/hooks'
import { LABEL_HEADER, LABEL_PATTERN } from '../../../protocol/records/queue-headers.ts'
import type { DecodedMessage, Message } from '../../../service/api/milena/messages/schemas.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { type Pair, PairsField, SelectField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { type Content, FormatField, SubjectFields, useContentDraft } from './content-draft.tsx'
import { DelayFields, delayTimeOf, NO_DELAY } from './delay-fields.tsx'
import { base64Of, bytesOf, plainTextOf } from './payload.ts'
import { partitionOptions } from './search-form.tsx'

export interface OutgoingMessage {
  readonly key: Content
  readonly value: Content
  readonly headers: readonly { readonly name: string; readonly value: Content }[]
  readonly labels: readonly string[]
  readonly partition?: number
  readonly delay_time?: number | string | undefined
}

export interface SendDialogProps {
  topic: string
  /** That of the topic's messages. */
  url: string
  partitionCount: number
  /** null if messages can be delayed; otherwise why not. */
  noDelayReason: string | null
  /** A whole message to start from. */
  original?: DecodedMessage
  /** The dialog shows a rejection. */
  onSend(message: OutgoingMessage): Promise<unknown>
  onClose(): void
}

/** A label that the field of labels could not hold stays among the headers. */
const isPlainLabel = ({ name, value }: Message['headers'][number]): boolean =>
  name === LABEL_HEADER && value?.encoding === 'utf8' && LABEL_PATTERN.test(value.data)

export function SendDialog(props: SendDialogProps) {
  const { topic, url, partitionCount, noDelayReason, original, onSend, onClose } = props
  const oldHeaders = original?.headers.filter((header) => !isPlainLabel(header)) ?? []
  const oldLabels = original?.headers.filter(isPlainLabel).map(({ value }) => value?.data) ?? []
  const pairOf = ({ name, value }: Message['headers'][number]): Pair => ({
    name,
    value: value === null ? '' : (plainTextOf(value) ?? base64Of(bytesOf(value))),
  })
  const key = useContentDraft({ part: 'key', topic, url, original })
  const value = useContentDraft({ part: 'value', topic, url, original })
  const [headers, setHeaders] = useState<readonly Pair[]>(oldHeaders.map(pairOf))
  const [labels, setLabels] = useState(oldLabels.join(', '))
  const [partition, setPartition] = useState('')
  const [delay, setDelay] = useState(NO_DELAY)

  /** A pair that is unchanged keeps its bytes, or its null. */
  const headerOf = (pair: Pair) =>
    oldHeaders.find((old) => old.name === pair.name && pairOf(old).value === pair.value) ?? {
      name: pair.name,
      value: { encoding: 'utf8' as const, data: pair.value },
    }
  const send = async () =>
    onSend({
      key: await key.content(),
      value: await value.content(),
      headers: headers.filter((pair) => pair.name !== '' || pair.value !== '').map(headerOf),
      labels: labels.split(/[\s,]+/).filter((label) => label !== ''),
      ...(partition !== '' && { partition: Number(partition) }),
      delay_time: delayTimeOf(delay),
    })
  // A field of one line would drop the line ends of a key that is edited.
  const [hasKeyLines] = useState(/[\r\n]/.test(key.text))
  const KeyField = hasKeyLines ? TextArea : TextField
  const hasBinaryHeader = oldHeaders.some((header) => header.value && plainTextOf(header.value) === null)
  return (
    <FormDialog title={`Send a message to ${topic}`} size="wide" submitLabel="Send" onSubmit={send} onClose={onClose}>
      <TextArea
        label="Value"
        mono
        rows={8}
        placeholder={value.isAbsent ? 'null: deletes the key from a compacted topic' : ''}
        value={value.text}
        onChange={value.type}
      />
      <Columns>
        <FormatField draft={value} />
        <KeyField
          label="Key"
          mono
          placeholder={key.isAbsent ? 'None' : ''}
          value={key.text}
          onChange={(text) => (text === '' ? key.change({ text, format: null }) : key.type(text))}
        />
        <FormatField draft={key} />
      </Columns>
      <SubjectFields draft={value} />
      {!key.isAbsent && <SubjectFields draft={key} />}
      <Columns>
        <TextField label="Labels" mono hint="Separated by commas" value={labels} onChange={setLabels} />
        <SelectField
          label="Partition"
          options={partitionOptions(partitionCount, 'Automatic')}
          hint="Automatic goes by the key"
          value={partition}
          onChange={setPartition}
        />
      </Columns>
      <DelayFields draft={delay} refusal={noDelayReason} onChange={setDelay} />
      <PairsField
        label="Headers"
        noun="header"
        hint={hasBinaryHeader && 'Binary values are shown in base64. They keep their bytes unless you change them.'}
        value={headers}
        onChange={setHeaders}
      />
    </FormDialog>
  )
}
