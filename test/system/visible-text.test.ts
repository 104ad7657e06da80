// Characters that reorder or hide text are written as escapes wherever people read what a user has supplied.

import t from 'tap'
import { formatRecord, parseRecord } from '../../broker/security/audit/record.ts'
import { escapeControls } from '../../cli/output/escape.ts'

const TEXT = 'a\u202eb\u2066c\u200fd\u061ce\u009bf\u001bg'

t.test('an audit record is printable, and parses to the original text', async (t) => {
  const user = `${TEXT}\u200b\u{e0041}`
  const { line, link } = formatRecord({ node: 1, chain: 'c', sequence: 0, time: 't', previous: null }, { user })
  t.match(line, /^[ -~]+$/)
  t.equal(JSON.parse(line).user, user)
  t.strictSame(parseRecord(line), link)
})

t.test('commands print controls of direction as escapes, and keep joined emoji', async (t) => {
  t.equal(escapeControls(TEXT), String.raw`a\u202eb\u2066c\u200fd\u061ce\u009bf\u001bg`)
  t.equal(escapeControls('👩\u200d💻'), '👩\u200d💻')
})
