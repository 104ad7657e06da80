// The lines in which two schemas differ.

import { useMemo } from 'preact/hooks'
import { difference } from '../../../client/registry/schema-text.ts'
import type { SchemaDraft } from '../../../client/registry/subjects.ts'
import { formatNumber } from '../../core/format.ts'
import { Badge } from '../../ui/display.tsx'
import { Row, Stack } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'

/** Each line becomes an element, which is too slow for more. */
const MAX_LINES = 3000
const TAGS = { kept: 'span', removed: 'del', added: 'ins' } as const

export function Difference({ from, to }: { from: SchemaDraft; to: SchemaDraft }) {
  const lines = useMemo(
    () =>
      difference(from, to).flatMap(({ toLine, lines }) => [
        ...(toLine > 1 ? [{ change: 'gap' as const, text: `From line ${toLine}` }] : []),
        ...lines,
      ]),
    [from, to],
  )
  if (lines.length === 0) return <Notice>The schemas are the same.</Notice>
  const count = (wanted: string) => formatNumber(lines.filter(({ change }) => change === wanted).length)
  return (
    <Stack tight>
      <Row>
        <Badge tone="success">Lines added: {count('added')}</Badge>
        <Badge tone="danger">Lines removed: {count('removed')}</Badge>
      </Row>
      <div class="difference mono">
        {lines.slice(0, MAX_LINES).map(({ change, text }, index) => {
          const Line = change === 'gap' ? 'small' : TAGS[change]
          return <Line key={index}>{text}</Line>
        })}
      </div>
      {lines.length > MAX_LINES && (
        <Notice>
          These are the first {formatNumber(MAX_LINES)} lines; <code>milena schemas diff</code> prints all.
        </Notice>
      )}
    </Stack>
  )
}
