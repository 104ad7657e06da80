// The table of a queue's settings.

import {
  ATTEMPTS,
  BACKOFF,
  NUMBERS,
  type NumericSetting,
  REFERENCES,
  rangeText,
  type Setting,
  SWITCHES,
  UNITS,
} from '../../protocol/queue-settings.ts'
import { code, plain, type Sections, table } from './markdown.ts'

export function queueSettingSections(): Sections {
  const backoff = Object.values(BACKOFF).map((row) => ({ ...row, field: `backoff.${row.field}` }))
  const rows = [...Object.values({ ...NUMBERS, ...SWITCHES }), ...backoff, ATTEMPTS, ...Object.values(REFERENCES)]
  return { settings: table(['Field', 'Option', 'Attribute in SQS', 'Range', 'Default', 'Meaning'], rows.map(cellsOf)) }
}

function cellsOf(row: Setting | NumericSetting): string[] {
  const { field, flag, sqs = {}, doc } = row
  const text = (value: number | boolean) => ('unit' in row ? UNITS[row.unit].format(Number(value)) : String(value))
  const hasUnit = 'unit' in row && row.unit !== 'count' && row.unit !== 'ratio'
  const usual = row.default === undefined ? '' : text(row.default)
  const ofSqs = sqs.default === undefined || sqs.default === row.default ? '' : `; SQS: ${text(sqs.default)}`
  return [
    code(field) + (hasUnit ? `, in ${row.unit}` : ''),
    code(flag),
    sqs.attribute === undefined ? '' : code(sqs.attribute),
    ('unit' in row ? rangeText(row) : '') + (sqs.max === undefined ? '' : `; SQS: to ${text(sqs.max)}`),
    row === ATTEMPTS ? `${usual}; SQS: no limit` : usual + ofSqs,
    plain(doc),
  ]
}
