// The key or the value of a message that is being written: its text, its format, and the subject whose schema it has.

import { useMemo, useState } from 'preact/hooks'
import { type Part, subjectOf, WRITE_FORMATS } from '../../../client/payloads/formats.ts'
import type { DecodedMessage, SubjectSchema } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { messageOf } from '../../core/http.ts'
import { pause, useResource } from '../../core/resource.ts'
import { CodeBlock } from '../../ui/display.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Disclosure } from '../../ui/layout.tsx'
import { FORMAT_LABELS, SCHEMA_LABELS, storedFormat } from './formats.tsx'
import { base64Of, bytesOf, indentJson, plainTextOf, readableOf } from './payload.ts'

const TYPING_PAUSE_MS = 300

const FORMATS = [
  ...WRITE_FORMATS.map((value) => ({ value, label: FORMAT_LABELS[value] })),
  { value: 'base64', label: 'Base64' },
  { value: 'null', label: 'Null' },
] as const
type Format = (typeof FORMATS)[number]['value']

export type Content = {
  readonly encoding: Exclude<Format, 'null'> | 'utf8'
  readonly data: string
  readonly subject?: string
  readonly message?: string
} | null

interface Draft {
  /** null until the user chooses: the topic's own format, and no key at all while the text is empty. */
  readonly format: Format | null
  readonly text: string
  readonly subject: string
  /** Of a Protobuf schema; empty for the one that the JSON names, or else the first. */
  readonly message: string
}

export interface DraftOptions {
  readonly part: Part
  readonly topic: string
  /** That of the topic's messages. */
  readonly url: string
  readonly original: DecodedMessage | undefined
}

export type ContentDraft = ReturnType<typeof useContentDraft>

function firstDraft({ part, original }: DraftOptions): Pick<Draft, 'format' | 'text'> {
  const payload = original?.[part]
  if (!payload) return { format: payload === null && part === 'value' ? 'null' : null, text: '' }
  const readable = readableOf(original[`${part}_decoded`])
  if (readable?.format === 'schema') return { format: 'schema', text: indentJson(readable.text) ?? readable.text }
  const text = plainTextOf(payload)
  // JSON keeps its white space, and a UUID that is stored as text stays text.
  if (readable !== null && (text === null || !['json', 'uuid'].includes(readable.format))) return readable
  return text === null ? { format: 'base64', text: base64Of(bytesOf(payload)) } : { format: 'text', text }
}

async function schemaOf(url: string, subject: string, signal?: AbortSignal): Promise<SubjectSchema | null> {
  return (await api<{ schema: SubjectSchema | null }>('GET', `${url}/schema`, { query: { subject }, signal })).schema
}

export function useContentDraft(options: DraftOptions) {
  const { part, topic, url, original } = options
  const first = useMemo((): Draft => {
    const { format, text } = firstDraft(options)
    return { format, text, subject: subjectOf(topic, part), message: '' }
  }, [])
  const [draft, setDraft] = useState(first)
  const own = useMemo(() => schemaOf(url, first.subject), [])
  const subject = useResource(
    async (signal) => {
      if (draft.subject === first.subject) return own
      await pause(TYPING_PAUSE_MS, signal)
      return draft.subject === '' ? null : schemaOf(url, draft.subject, signal)
    },
    [draft.subject],
  )
  const stored = storedFormat(url, part)
  const formatWith = (schema: SubjectSchema | null | undefined): Format =>
    draft.format ?? (stored !== 'auto' ? stored : schema ? 'schema' : 'text')
  const isAbsent = draft.format === 'null' || (part === 'key' && draft.format === null && draft.text === '')

  /** Waits for the subject's schema, on which the format may depend. What was not edited keeps its bytes. */
  async function content(): Promise<Content> {
    const payload = original?.[part]
    const isUnchanged = JSON.stringify(draft) === JSON.stringify(first)
    if (payload && isUnchanged) return { encoding: payload.encoding, data: payload.data }
    if (isAbsent) return null
    const encoding = formatWith(draft.format === null && stored === 'auto' ? await own.catch(askForFormat) : null)
    if (encoding === 'null') return null
    if (encoding === 'base64') return { encoding, data: draft.text.replace(/\s/g, '') }
    const choice = encoding === 'schema' && { subject: draft.subject, ...(draft.message && { message: draft.message }) }
    return { encoding, data: draft.text, ...choice }
  }
  function askForFormat(error: unknown): never {
    throw new Error(`${messageOf(error)} Choose a format for the ${part} to send it without a schema.`)
  }

  const format = formatWith(subject.data)
  const change = (changes: Partial<Draft>) => setDraft({ ...draft, ...changes })
  const type = (text: string) => change({ text, format: draft.format === 'null' ? null : draft.format })
  // Without the registry's answer the format is open, and choosing Text has to count as a change.
  const isOpen = draft.format === null && stored === 'auto' && Boolean(subject.error)
  return { ...draft, part, format, isAbsent, isOpen, lookedUp: subject, change, type, content }
}

export function FormatField({ draft }: { draft: ContentDraft }) {
  return (
    <SelectField<Format | ''>
      label={`Format of the ${draft.part}`}
      options={draft.isOpen ? [{ value: '', label: 'Choose…' }, ...FORMATS] : FORMATS}
      value={draft.isOpen ? '' : draft.format}
      onChange={(format) => draft.change({ format: format || null, ...(format === 'null' && { text: '' }) })}
    />
  )
}

export function SubjectFields({ draft }: { draft: ContentDraft }) {
  const { part, lookedUp } = draft
  if (draft.format !== 'schema') return null
  const schema = lookedUp.data
  const problem = lookedUp.error ? messageOf(lookedUp.error) : schema === null && 'The registry has no such subject.'
  return (
    <>
      <Columns>
        <TextField
          label={`Subject of the ${part}`}
          mono
          hint={schema && `${SCHEMA_LABELS[schema.type]}, version ${schema.version}. Write the ${part} as JSON.`}
          error={problem}
          value={draft.subject}
          onChange={(subject) => draft.change({ subject, format: 'schema', message: '' })}
        />
        {schema && schema.messages.length > 1 && (
          <SelectField
            label={`Message type of the ${part}`}
            options={[{ value: '', label: `As "@type" says, or ${schema.messages[0]}` }, ...schema.messages]}
            value={draft.message}
            onChange={(message) => draft.change({ message })}
          />
        )}
      </Columns>
      {schema && (
        <Disclosure summary={`Schema of the ${part}`}>
          <CodeBlock text={indentJson(schema.text) ?? schema.text} label="the schema" />
        </Disclosure>
      )}
    </>
  )
}
