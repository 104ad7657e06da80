// The fields of a message, for sending and for scheduling it. JSON stays text throughout, so numbers keep every digit.

import type { ComponentChildren } from 'preact'
import { isBrokenJson } from '../../../protocol/broken-json.ts'
import { isPriority, PRIORITIES, type Priority } from '../../../protocol/priorities.ts'
import { Checkbox, type Pair, PairsField, SelectField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { isJson, membersOf } from '../messages/payload.ts'
import { labelsFault, labelsIn } from './queue.ts'

export const MAX_NAME_LENGTH = 128

export interface Draft {
  readonly body: string
  /** The user has confirmed that a body which looks like JSON is meant as text. */
  readonly isText: boolean
  readonly labels: string
  readonly key: string
  readonly priority: Priority
  readonly attributes: readonly Pair[]
  /** The JSON text of the attributes from which the draft began. */
  readonly oldAttributes: string
}

type Old = Partial<Record<'body' | 'key' | 'priority' | 'attributes', string>> & { labels?: readonly string[] }

export function draftOf(old: Old): Draft {
  const { body = '', labels = [], key = '', attributes = '{}' } = old
  const pairs = pairsOf(attributes)
  const priority = isPriority(old.priority) ? old.priority : 'normal'
  return { body, isText: false, labels: labels.join(', '), key, priority, attributes: pairs, oldAttributes: attributes }
}

/** The members of the message's JSON object, without the braces. Throws an error for the dialog to show. */
export function draftMembers(draft: Draft): string {
  const { body, isText, labels, key, priority } = draft
  if (!isText && isBrokenJson(body)) throw new Error('The body is not valid JSON. Correct it, or send it as text.')
  const attributes = attributesJson(draft)
  return [
    `"body":${isJson(body) ? body : JSON.stringify(body)}`,
    ...(attributes === '{}' ? [] : [`"attributes":${attributes}`]),
    `"tags":${JSON.stringify(labelsIn(labels))}`,
    `"key":${JSON.stringify(key || null)}`,
    ...(priority === 'normal' ? [] : [`"priority":"${priority}"`]),
  ].join()
}

interface MessageFieldsProps {
  draft: Draft
  onChange(draft: Draft): void
  keyHint?: string
  hasPriorities: boolean | undefined
  /** More fields, before the attributes. */
  children?: ComponentChildren
}

export function MessageFields({ draft, onChange, keyHint, hasPriorities, children }: MessageFieldsProps) {
  const bind = <Name extends keyof Draft>(name: Name) => ({
    value: draft[name],
    onChange: (value: Draft[Name]) => onChange({ ...draft, [name]: value }),
  })
  const { body, labels } = draft
  const isBroken = isBrokenJson(body)
  const textHint = isBroken ? 'This is not valid JSON.' : 'Sent as a JSON string.'
  const hint = body === '' || isJson(body) ? 'JSON, or any text' : textHint
  return (
    <>
      <TextArea label="Body" mono required rows={6} placeholder='{"order": 1}' hint={hint} {...bind('body')} />
      {isBroken && <Checkbox label="Send it as text" {...bind('isText')} />}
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
      {(hasPriorities || draft.priority !== 'normal') && (
        <SelectField label="Priority" options={PRIORITIES} {...bind('priority')} />
      )}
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
