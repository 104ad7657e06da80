// The fields of a message, for sending and for scheduling it. JSON stays text throughout, so numbers keep every digit.

import type { ComponentChildren } from 'preact'
import { type Pair, PairsField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { isJson, membersOf } from '../messages/payload.ts'
import { labelsFault, labelsIn } from './queue.ts'

export const MAX_NAME_LENGTH = 128

export interface Draft {
  readonly body: string
  readonly labels: string
  readonly key: string
  readonly attributes: readonly Pair[]
  /** The JSON text of the attributes from which the draft began. */
  readonly oldAttributes: string
}

export function draftOf(old: { body?: string; labels?: readonly string[]; key?: string; attributes?: string }): Draft {
  const { body = '', labels = [], key = '', attributes = '{}' } = old
  return { body, labels: labels.join(', '), key, attributes: pairsOf(attributes), oldAttributes: attributes }
}

/** The members of the message's JSON object, without the braces. */
export function draftMembers(draft: Draft): string {
  const { body, labels, key } = draft
  const attributes = attributesJson(draft)
  return [
    `"body":${isJson(body) ? body : JSON.stringify(body)}`,
    ...(attributes === '{}' ? [] : [`"attributes":${attributes}`]),
    `"tags":${JSON.stringify(labelsIn(labels))}`,
    `"key":${JSON.stringify(key || null)}`,
  ].join()
}

interface MessageFieldsProps {
  draft: Draft
  onChange(draft: Draft): void
  keyHint?: string
  /** More fields, before the attributes. */
  children?: ComponentChildren
}

export function MessageFields({ draft, onChange, keyHint, children }: MessageFieldsProps) {
  const bind = <Name extends keyof Draft>(name: Name) => ({
    value: draft[name],
    onChange: (value: Draft[Name]) => onChange({ ...draft, [name]: value }),
  })
  const { body, labels } = draft
  const textHint = /^\s*[[{]/.test(body) ? 'This is not valid JSON, and is sent as a string.' : 'Sent as a JSON string.'
  const hint = body === '' || isJson(body) ? 'JSON, or any text' : textHint
  return (
    <>
      <TextArea label="Body" mono required rows={6} placeholder='{"order": 1}' hint={hint} {...bind('body')} />
      <Columns>
        <TextField
          label="Labels"
          mono
          hint="Up to three, separated by commas"
          error={labelsFault(labels)}
          {...bind('labels')}
        />
        <TextField label="Key" mono maxLength={MAX_NAME_LENGTH} hint={keyHint} {...bind('key')} />
      </Columns>
      {children}
      <PairsField label="Attributes" noun="attribute" {...bind('attributes')} />
    </>
  )
}

const shownValue = (source: string): string => (source.startsWith('"') ? JSON.parse(source) : source)

const pairsOf = (text: string): readonly Pair[] =>
  membersOf(text).map(({ name, source }) => ({ name, value: shownValue(source) }))

/** An unchanged value keeps its type and its digits. A repeated name stays repeated, and the broker refuses it. */
function attributesJson({ attributes: pairs, oldAttributes }: Draft): string {
  if (JSON.stringify(pairs) === JSON.stringify(pairsOf(oldAttributes))) return oldAttributes
  const old = membersOf(oldAttributes)
  const sourceOf = ({ name, value }: Pair) =>
    old.find((one) => one.name === name && shownValue(one.source) === value)?.source ?? JSON.stringify(value)
  const filled = pairs.filter(({ name, value }) => name !== '' || value !== '')
  return `{${filled.map((pair) => `${JSON.stringify(pair.name)}:${sourceOf(pair)}`).join()}}`
}
