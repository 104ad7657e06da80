// A key or a value: as one line in a table, and as a block in its decoded form, JSON, text or hexadecimal.

import { useMemo, useState } from 'preact/hooks'
import { connectPayloadOf } from '../../../client/payloads/conventions.ts'
import type { Decoded, Payload } from '../../../service/api/milena/messages/schemas.ts'
import { download } from '../../core/download.ts'
import { formatBytes } from '../../core/format.ts'
import { Button } from '../../ui/button.tsx'
import { Badge, CodeBlock } from '../../ui/display.tsx'
import { Segmented } from '../../ui/fields.tsx'
import { Stack, Toolbar } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { FORMAT_LABELS, SCHEMA_LABELS } from './formats.tsx'
import { bytesOf, errorOf, hexDump, indentJson, lineOf, plainTextOf, readableOf } from './payload.ts'

/** Characters of text, or bytes of a hex dump. */
export const MAX_SHOWN = 64 * 1024

export interface PayloadLineProps {
  payload: Payload | null
  decoded?: Decoded | undefined
  length: number
  /** Shown instead of the line, which becomes the tooltip. */
  shorten?(line: string): string | undefined
}

export function PayloadLine({ payload, decoded, length, shorten }: PayloadLineProps) {
  if (payload === null) return <span class="muted">null</span>
  if (payload.size === 0 && readableOf(decoded) === null) return <span class="muted">empty</span>
  const { text, isHex } = lineOf(payload, decoded, length)
  const error = errorOf(decoded)
  return (
    <span class="mono" title={error ?? (shorten && text)}>
      {error !== null && (
        <>
          <Badge tone="warning">not decoded</Badge>{' '}
        </>
      )}
      {isHex && <span class="muted">hex </span>}
      {shorten?.(text) ?? text}
    </span>
  )
}

export interface PayloadBlockProps {
  label: string
  /** Must be whole. */
  payload: Payload
  decoded?: Decoded | undefined
  fileName: string
}

/** The views other than Hex, by name; the best comes first. */
function viewsOf(payload: Payload, decoded: Decoded | undefined): Map<string, string> {
  const readable = readableOf(decoded)
  const views = new Map<string, string>()
  if (readable?.format === 'schema') views.set('Decoded', indentJson(readable.text) ?? readable.text)
  else if (readable !== null && !['text', 'json', 'hex'].includes(readable.format)) {
    views.set(FORMAT_LABELS[readable.format], readable.text)
  }
  const text = readable?.format === 'text' ? readable.text : plainTextOf(payload)
  const json = text && indentJson(text)
  const inner = json && connectPayloadOf(text)
  if (inner) views.set('Payload', indentJson(inner) ?? inner)
  if (json) views.set('JSON', json)
  if (text !== null) views.set('Text', text)
  return views
}

export function PayloadBlock({ label, payload, decoded, fileName }: PayloadBlockProps) {
  const views = useMemo(() => viewsOf(payload, decoded), [payload, decoded])
  const names = [...views.keys(), 'Hex']
  const readable = readableOf(decoded)
  const [chosen, setChosen] = useState(readable && FORMAT_LABELS[readable.format])
  const view = names.find((name) => name === chosen) ?? names[0]!
  const { text, isCut } = useMemo(() => {
    const whole = views.get(view)
    if (whole !== undefined) return { text: whole.slice(0, MAX_SHOWN), isCut: whole.length > MAX_SHOWN }
    return { text: hexDump(bytesOf(payload).subarray(0, MAX_SHOWN)), isCut: payload.size > MAX_SHOWN }
  }, [views, view])
  const noun = label.toLowerCase()
  const controls = (
    <>
      {names.length > 1 && (
        <Segmented label={`Format of the ${noun}`} options={names} value={view} onChange={setChosen} />
      )}
      <Button
        kind="ghost"
        icon="download"
        label={`Download the ${noun}`}
        onClick={() => download(fileName, [bytesOf(payload)])}
      />
    </>
  )
  const { schema } = readable ?? {}
  const error = errorOf(decoded)
  return (
    <Stack tight>
      <Toolbar end={controls}>
        <h3>
          {label} <span class="muted">{formatBytes(payload.size)}</span>
        </h3>
        {views.has('Payload') && <Badge tone="info">Connect envelope</Badge>}
        {schema && (
          <Badge tone="info">
            {SCHEMA_LABELS[schema.type]}
            {schema.id !== null && ` · id ${schema.id}`}
          </Badge>
        )}
      </Toolbar>
      {error !== null && <Notice tone="warning">{error}</Notice>}
      {isCut && <Notice>Only the beginning is shown. Download the {noun} to get all of it.</Notice>}
      <CodeBlock text={text} label={isCut ? `the beginning of the ${noun}` : `the ${noun}`} />
    </Stack>
  )
}
