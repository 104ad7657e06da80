// The form that sends one message, new or from a copy of another.

import { useState } from 'preact/hooks'
import { LABEL_HEADER, LABEL_PATTERN, MAX_DELAY_MS } from '../../../protocol/records/queue-headers.ts'
import type { Message, Payload } from '../../../service/api/milena/messages/schemas.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { type Pair, PairsField, SelectField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { base64Of, isJson } from './payload.ts'
import { partitionOptions } from './search-form.tsx'

type Content = Pick<Payload, 'encoding' | 'data'> | null

export interface OutgoingMessage {
  readonly key: Content
  readonly value: Content
  readonly headers: readonly { readonly name: string; readonly value: Content }[]
  readonly labels: readonly string[]
  readonly partition?: number
  readonly delay_ms?: number
}

export interface SendDialogProps {
  /** The topic or queue, for the title. */
  target: string
  partitionCount: number
  /** null if messages can be delayed; otherwise why not. */
  noDelayReason: string | null
  /** A whole message to start from. */
  original?: Message
  /** The dialog shows a rejection. */
  onSend(message: OutgoingMessage): Promise<unknown>
  onClose(): void
}

interface Draft {
  readonly format: 'utf8' | 'json' | 'base64' | 'hex' | 'null'
  readonly text: string
}

const FORMATS = [
  { value: 'utf8', label: 'Text' },
  { value: 'json', label: 'JSON' },
  { value: 'base64', label: 'Base64' },
  { value: 'hex', label: 'Hex' },
  { value: 'null', label: 'Null' },
] as const

const draftOf = (payload: Payload | null): Draft => ({ format: payload?.encoding ?? 'null', text: payload?.data ?? '' })

function contentOf(noun: string, { format, text }: Draft): Content {
  if (format === 'null') return null
  if (format === 'json' && !isJson(text)) throw new Error(`The ${noun} is not valid JSON.`)
  if (format === 'utf8' || format === 'json') return { encoding: 'utf8', data: text }
  const digits = text.replace(/\s/g, '')
  if (format === 'base64') return { encoding: 'base64', data: digits }
  if (digits.length % 2 === 1 || /[^\da-f]/i.test(digits)) throw new Error(`The ${noun} is not pairs of hex digits.`)
  const bytes = Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16))
  return { encoding: 'base64', data: base64Of(bytes) }
}

/** A label that the field of labels could not hold stays among the headers. */
const isPlainLabel = ({ name, value }: Message['headers'][number]): boolean =>
  name === LABEL_HEADER && value?.encoding === 'utf8' && LABEL_PATTERN.test(value.data)

export function SendDialog({ target, partitionCount, noDelayReason, original, onSend, onClose }: SendDialogProps) {
  const oldHeaders = original?.headers.filter((header) => !isPlainLabel(header)) ?? []
  const oldLabels = original?.headers.filter(isPlainLabel).map(({ value }) => value?.data) ?? []
  const pairOf = ({ name, value }: Message['headers'][number]): Pair => ({ name, value: value?.data ?? '' })
  const [key, setKey] = useState(draftOf(original?.key ?? null))
  const [value, setValue] = useState(original ? draftOf(original.value) : { format: 'utf8' as const, text: '' })
  const [headers, setHeaders] = useState<readonly Pair[]>(oldHeaders.map(pairOf))
  const [labels, setLabels] = useState(oldLabels.join(', '))
  const [partition, setPartition] = useState('')
  const [delay, setDelay] = useState('')

  /** A pair that is unchanged keeps its bytes, or its null. */
  const headerOf = (pair: Pair) =>
    oldHeaders.find((old) => old.name === pair.name && pairOf(old).value === pair.value) ?? {
      name: pair.name,
      value: { encoding: 'utf8' as const, data: pair.value },
    }
  const send = () =>
    onSend({
      key: contentOf('key', key),
      value: contentOf('value', value),
      headers: headers.filter((pair) => pair.name !== '' || pair.value !== '').map(headerOf),
      labels: labels.split(/[\s,]+/).filter((label) => label !== ''),
      ...(partition !== '' && { partition: Number(partition) }),
      ...(Number(delay) > 0 && { delay_ms: Math.round(Number(delay) * 1000) }),
    })
  const typed = ({ format }: Draft, text: string): Draft => ({ format: format === 'null' ? 'utf8' : format, text })
  const formatField = (label: string, draft: Draft, set: (draft: Draft) => void) => (
    <SelectField
      label={label}
      options={FORMATS}
      value={draft.format}
      onChange={(format) => set({ format, text: format === 'null' ? '' : draft.text })}
    />
  )
  const hasBinaryHeader = oldHeaders.some((header) => header.value?.encoding === 'base64')
  return (
    <FormDialog title={`Send a message to ${target}`} size="wide" submitLabel="Send" onSubmit={send} onClose={onClose}>
      <TextArea
        label="Value"
        mono
        rows={8}
        placeholder={value.format === 'null' ? 'null: deletes the key from a compacted topic' : ''}
        value={value.text}
        onChange={(text) => setValue(typed(value, text))}
      />
      <Columns>
        {formatField('Format of the value', value, setValue)}
        <TextField
          label="Key"
          mono
          placeholder={key.format === 'null' ? 'None' : ''}
          value={key.text}
          onChange={(text) => setKey(text === '' ? draftOf(null) : typed(key, text))}
        />
        {formatField('Format of the key', key, setKey)}
      </Columns>
      <Columns>
        <TextField label="Labels" mono hint="Separated by commas" value={labels} onChange={setLabels} />
        <SelectField
          label="Partition"
          options={partitionOptions(partitionCount, 'Automatic')}
          hint="Automatic goes by the key"
          value={partition}
          onChange={setPartition}
        />
        <TextField
          label="Delay in seconds"
          type="number"
          min={0}
          max={MAX_DELAY_MS / 1000}
          step="any"
          disabled={noDelayReason !== null}
          hint={noDelayReason ?? 'At most 7 days'}
          value={delay}
          onChange={setDelay}
        />
      </Columns>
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
