// Saves the selected messages as JSON lines, oldest first, so that an import keeps their order.

import { useEffect, useMemo, useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { download } from '../../core/download.ts'
import { formatBytes, formatCount } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Progress } from '../../ui/display.tsx'
import { toast } from '../../ui/toast.tsx'
import type { ScanProgress, ScanRequest } from './message.ts'

/** The browser holds the file until it is complete. */
const MAX_FILE_SIZE = 512 * 1024 * 1024

export interface ExportDialogProps {
  url: string
  name: string
  request: ScanRequest
  isNarrowed: boolean
  onClose(): void
}

export function ExportDialog({ url, name, request, isNarrowed, onClose }: ExportDialogProps) {
  const [progress, setProgress] = useState<{ count: number; done: number } | null>(null)
  const closing = useMemo(() => new AbortController(), [])
  useEffect(() => () => closing.abort(), [])

  const run = async () => {
    const parts: Blob[] = []
    let [count, scanned, size] = [0, 0, 0]
    let cursor: string | null = null
    do {
      const body = { ...request, order: 'oldest', cursor }
      const step: ScanProgress & { lines: string; count: number } = await api('POST', url, {
        body,
        signal: closing.signal,
      })
      const part = new Blob([step.lines])
      parts.push(part)
      size += part.size
      count += step.count
      scanned += step.scanned
      cursor = step.cursor
      setProgress({ count, done: scanned / (scanned + step.remaining) })
      if (size > MAX_FILE_SIZE) {
        throw new Error(`This is more than ${formatBytes(MAX_FILE_SIZE)}. Select less, or use milena consume --json.`)
      }
    } while (cursor !== null)
    if (count === 0) throw new Error('There are no messages to export.')
    download(`${name}.jsonl`, parts, 'application/jsonl')
    toast(`Exported ${formatCount(count, 'message')}`)
  }
  return (
    <FormDialog title="Export messages" submitLabel="Export" onSubmit={run} onClose={onClose}>
      <p>
        Saves {isNarrowed ? 'the messages that match the current search' : 'all messages'} as JSON lines, with their
        keys, headers, timestamps and binary data. The import and <span class="mono nowrap">milena produce</span> read
        this form.
      </p>
      {progress && (
        <Progress label="Progress of the export" value={progress.done}>
          {formatCount(progress.count, 'message')}
        </Progress>
      )}
    </FormDialog>
  )
}
