import { readFileSync } from 'node:fs'
import t from 'tap'

/** Operators alert on these. test/tidy checks that the source writes every message that the page lists. */
const RELEASED = [
  'log recovered',
  'not all of the journal fits the log',
  'write failed … offline=false',
  'the disk is full …',
  'sync failed: log is offline',
  'a log directory has failed',
  '… is offline',
  'metadata log cannot be written … final=true',
  'a partition that no topic has is set aside',
  'a partition lies in two log directories: one is set aside',
  'a log cannot be opened',
  'a log cannot be compacted and is left alone until the next start',
  'coordinator: its log is damaged, its groups are not served',
  'connection refused',
  'connection closed',
  'a handler failed; its connection is closed',
  '… failed, the state is loaded again',
]

t.test('the log messages that the last release promised for alerting keep their text', async (t) => {
  const page = readFileSync(new URL('../../docs/reference/logging.md', import.meta.url), 'utf8')
  const missing = RELEASED.filter((message) => !page.includes(`\`${message}\``))
  t.strictSame(missing, [])
})
