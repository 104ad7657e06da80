// A key or a value: as one line in a table, and as a block in JSON, text or hexadecimal.

import { useMemo, useState } from 'preact/hooks'
import type { Payload } from '../../../service/api/milena/messages/schemas.ts'
import { download } from '../../core/download.ts'
import { formatBytes } from '../../core/format.ts'
import { Button } from '../../ui/button.tsx'
import { CodeBlock } from '../../ui/display.tsx'
import { Segmented } from '../../ui/fields.tsx'
import { Stack, Toolbar } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { bytesOf, hexDump, hexOf, indentJson, textOf } from './payload.ts'

/** Characters of text, or bytes of a hex dump. */
const MAX_SHOWN = 64 * 1024

export function PayloadLine({ payload, length }: { payload: Payload | null; length: number }) {
  if (payload === null) return <span class="muted">null</span>
  if (payload.size === 0) return <span class="muted">empty</span>
  const isBinary = payload.encoding === 'base64'
  const text = isBinary ? hexOf(bytesOf(payload).subarray(0, length)) : payload.data
  return (
    <span class="mono">
      {isBinary && <span class="muted">hex </span>}
      {text.slice(0, length).toWellFormed()}
      {(text.length > length || payload.truncated) && '…'}
    </span>
  )
}

/** `payload` must be whole. */
export function PayloadBlock({ label, payload, fileName }: { label: string; payload: Payload; fileName: string }) {
  const json = useMemo(() => (payload.encoding === 'utf8' ? indentJson(payload.data) : null), [payload])
  const formats = json === null ? ['Text', 'Hex'] : ['JSON', 'Text', 'Hex']
  const [format, setFormat] = useState(payload.encoding === 'base64' ? 'Hex' : formats[0]!)
  const { text, isCut } = useMemo(() => {
    if (format === 'Hex') {
      return { text: hexDump(bytesOf(payload).subarray(0, MAX_SHOWN)), isCut: payload.size > MAX_SHOWN }
    }
    const whole = (format === 'JSON' && json) || textOf(payload)
    return { text: whole.slice(0, MAX_SHOWN), isCut: whole.length > MAX_SHOWN }
  }, [payload, format])
  const noun = label.toLowerCase()
  const controls = (
    <>
      <Segmented label={`Format of the ${noun}`} options={formats} value={format} onChange={setFormat} />
      <Button
        kind="ghost"
        icon="download"
        label={`Download the ${noun}`}
        onClick={() => download(fileName, [bytesOf(payload)])}
      />
    </>
  )
  return (
    <Stack tight>
      <Toolbar end={controls}>
        <h3>
          {label} <span class="muted">{formatBytes(payload.size)}</span>
        </h3>
      </Toolbar>
      {isCut && <Notice>Only the beginning is shown. Download the {noun} to get all of it.</Notice>}
      <CodeBlock text={text} label={isCut ? `the beginning of the ${noun}` : `the ${noun}`} />
    </Stack>
  )
}
