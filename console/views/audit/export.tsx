// Saves the events that match the filters as a file.

import { download } from '../../core/download.ts'
import { formatCount } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { visibleText } from '../../core/visible-text.ts'
import { Button } from '../../ui/button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Progress } from '../../ui/display.tsx'
import { ErrorNotice, Notice } from '../../ui/states.tsx'
import { type AuditEvent, useSearch } from './search.ts'

/** The file is built in the page's memory. */
const MAX_EVENTS = 100_000

const CSV_MEMBERS = [
  'time',
  'node',
  'user',
  'client_host',
  'project_name',
  'operation',
  'outcome',
  'summary',
  'reason',
  'count',
  'resources',
  'errors',
  'acl',
] as const

/**
 * A spreadsheet would run text that begins like a formula, and anybody can put text here with a failed login. One that
 * splits at semicolons or tabs overlooks the quotes, so a cell can also begin after those and after a line break.
 */
function csvCell(value: unknown): string {
  const text = typeof value === 'object' && value !== null ? JSON.stringify(value) : String(value ?? '')
  const inert = typeof value === 'number' ? text : text.replace(/(?<=^|[;\t\r\n])(?=[ "]*[=+@-])|^(?=[\t\r\n])/g, "'")
  return `"${visibleText(inert).replaceAll('"', '""')}"`
}

function saveCsv(events: readonly AuditEvent[]): void {
  const rows = [CSV_MEMBERS, ...events.map((event) => CSV_MEMBERS.map((member) => event[member]))]
  download(
    'audit.csv',
    rows.map((row) => `${row.map(csvCell).join(',')}\r\n`),
    'text/csv',
  )
}

function saveJsonLines(events: readonly AuditEvent[]): void {
  download(
    'audit.jsonl',
    events.map((event) => `${visibleText(JSON.stringify(event))}\n`),
  )
}

export function ExportDialog({ filter, onClose }: { filter: Query; onClose(): void }) {
  const { found, isRunning, error } = useSearch(filter, MAX_EVENTS)
  const events = found?.events ?? []
  const isReady = !isRunning && !error
  const footer = (
    <>
      <Button icon="download" disabled={!isReady} onClick={() => saveCsv(events)}>
        Save as CSV
      </Button>
      <Button kind="primary" icon="download" disabled={!isReady} onClick={() => saveJsonLines(events)}>
        Save as JSON lines
      </Button>
    </>
  )
  return (
    <Dialog title="Export the audit trail" footer={footer} onClose={onClose}>
      {isRunning && <Progress label="Reading the audit trail">{formatCount(events.length, 'event')} so far</Progress>}
      {isReady && <p>The filters match {formatCount(events.length, 'event')}.</p>}
      {isReady && found?.cursor && (
        <Notice tone="warning">An export holds no more. Set an earlier end to export older events.</Notice>
      )}
      <ErrorNotice error={error} />
      <p class="muted">
        The file has no hashes. To check that the trail is intact, run{' '}
        <span class="mono nowrap">milena audit verify --from-broker</span>.
      </p>
    </Dialog>
  )
}
