// Sends a file of JSON lines. The broker checks all of it before the first message is sent.

import { useEffect, useMemo, useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount } from '../../core/format.ts'
import { ApiError, messageOf } from '../../core/http.ts'
import { FileButton } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Progress } from '../../ui/display.tsx'
import { Checkbox } from '../../ui/fields.tsx'
import { Row } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Chunk, lineChunks } from './line-chunks.ts'

export function ImportDialog(props: { url: string; target: string; onSent(): void; onClose(): void }) {
  const [file, setFile] = useState<File | null>(null)
  const [keepsPartitions, setKeepsPartitions] = useState(true)
  const [keepsTimestamps, setKeepsTimestamps] = useState(true)
  const [progress, setProgress] = useState<{ text: string; done: number } | null>(null)
  const closing = useMemo(() => new AbortController(), [])
  useEffect(() => () => closing.abort(), [])

  // A request is not aborted, so that the count of the sent messages is exact.
  const post = async ({ data, firstLine }: Chunk, isCheck: boolean): Promise<number> => {
    const query = {
      first_line: firstLine,
      validate_only: isCheck,
      keep_partitions: keepsPartitions,
      keep_timestamps: keepsTimestamps,
    }
    const headers = { 'Content-Type': 'application/jsonl' }
    return (await api<{ count: number }>('POST', props.url, { query, headers, rawBody: data })).count
  }
  const check = async (chosen: File): Promise<number> => {
    let count = 0
    for await (const chunk of lineChunks(chosen)) {
      closing.signal.throwIfAborted()
      count += await post(chunk, true)
      setProgress({ text: `Checked ${formatCount(count, 'message')}`, done: chunk.end / chosen.size })
    }
    if (count === 0) throw new Error('The file has no messages.')
    return count
  }
  const send = async (chosen: File, total: number): Promise<void> => {
    let count = 0
    for await (const chunk of lineChunks(chosen)) {
      if (closing.signal.aborted) return toast(`The import stopped before line ${chunk.firstLine}.`, 'warning')
      count += await post(chunk, false).catch((error) => {
        const before = count === 0 ? '' : ` The lines before line ${chunk.firstLine} have been sent.`
        const isLost = error instanceof ApiError && (error.status === 0 || error.status > 500)
        // Another press of Import would send the stored lines again.
        setFile(null)
        throw new Error(messageOf(error) + before + (isLost ? ' Check the messages before you import again.' : ''))
      })
      setProgress({ text: `Sent ${formatCount(count, 'message')}`, done: count / total })
    }
    toast(`Imported ${formatCount(count, 'message')}`)
  }
  const run = async () => {
    const total = await check(file!).catch((error) => {
      setProgress(null)
      throw new Error(`${messageOf(error)} Nothing was sent.`)
    })
    await send(file!, total).finally(props.onSent)
  }
  return (
    <FormDialog
      title={`Import messages into ${props.target}`}
      description="One JSON line for each message, as the export and milena consume --json write them."
      submitLabel="Import"
      canSubmit={file !== null}
      onSubmit={run}
      onClose={props.onClose}
    >
      <Row>
        <FileButton icon="upload" onFile={setFile}>
          Choose a file
        </FileButton>
        <span class="muted">{file === null ? 'No file chosen' : `${file.name}, ${formatBytes(file.size)}`}</span>
      </Row>
      <Checkbox
        label="Keep partitions"
        hint="Otherwise the key chooses the partition."
        value={keepsPartitions}
        onChange={setKeepsPartitions}
      />
      <Checkbox
        label="Keep timestamps"
        hint="Retention goes by them, so old messages may be deleted at once."
        value={keepsTimestamps}
        onChange={setKeepsTimestamps}
      />
      {progress && (
        <Progress label="Progress of the import" value={progress.done}>
          {progress.text}
        </Progress>
      )}
    </FormDialog>
  )
}
