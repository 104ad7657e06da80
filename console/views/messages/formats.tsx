// The formats in which a topic's keys and values are shown. The browser remembers them for each topic.

import { useMemo, useState } from 'preact/hooks'
import { type Part, READ_FORMATS, type ReadFormat } from '../../../client/payloads/formats.ts'
import type { DecodedMessage } from '../../../service/api/milena/messages/schemas.ts'
import { formatCount } from '../../core/format.ts'
import { readStored, writeStored } from '../../core/storage.ts'
import { Button } from '../../ui/button.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { errorOf, plainTextOf } from './payload.ts'

/** As the requests have them. */
export type Formats = Readonly<Record<`${Part}_format`, ReadFormat>>

export interface FormatChoice {
  readonly formats: Formats
  choose(part: Part, format: ReadFormat): void
}

export const FORMAT_LABELS: Readonly<Record<ReadFormat, string>> = {
  auto: 'Auto',
  schema: 'Schema',
  text: 'Text',
  json: 'JSON',
  hex: 'Hex',
  int16: 'Int16',
  int32: 'Int32',
  int64: 'Int64',
  double: 'Double',
  uuid: 'UUID',
}

export const SCHEMA_LABELS = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' } as const

const PARTS = ['key', 'value'] as const
const FORMAT_BY_SIZE: Readonly<Record<number, ReadFormat>> = { 2: 'int16', 4: 'int32', 8: 'int64', 16: 'uuid' }

const storageName = (url: string, part: Part) => `${part}-format:${url}`

/** `url` is that of the topic's messages. */
export const storedFormat = (url: string, part: Part): ReadFormat =>
  READ_FORMATS.find((format) => format === readStored(storageName(url, part))) ?? 'auto'

export function useFormats(url: string): FormatChoice {
  const stored = useMemo(
    () => ({ key_format: storedFormat(url, 'key'), value_format: storedFormat(url, 'value') }),
    [url],
  )
  // A browser can refuse storage, so the choice is kept here too.
  const [chosen, setChosen] = useState<{ url: string; formats: Formats } | null>(null)
  const formats = chosen?.url === url ? chosen.formats : stored
  const choose = (part: Part, format: ReadFormat) => {
    writeStored(storageName(url, part), format === 'auto' ? null : format)
    setChosen({ url, formats: { ...formats, [`${part}_format`]: format } })
  }
  return { formats, choose }
}

export function FormatFields({ formats, choose }: FormatChoice) {
  return (
    <>
      {PARTS.map((part) => (
        <SelectField
          key={part}
          label={`Show ${part}s as`}
          hideLabel
          options={READ_FORMATS.map((value) => ({
            value,
            label: `${part === 'key' ? 'Keys' : 'Values'}: ${FORMAT_LABELS[value]}`,
          }))}
          value={formats[`${part}_format`]}
          onChange={(format) => choose(part, format)}
        />
      ))}
    </>
  )
}

/** Says why rows are not decoded, or offers the format that their size suggests. */
export function FormatNotices({ rows, formats, choose }: FormatChoice & { rows: readonly DecodedMessage[] }) {
  const noticeOf = (part: Part) => {
    const likely = formats[`${part}_format`] === 'auto' ? likelyFormat(rows, part) : undefined
    const action = likely && (
      <Button small onClick={() => choose(part, likely)}>
        Show as {FORMAT_LABELS[likely]}
      </Button>
    )
    const errors = rows.flatMap((row) => errorOf(row[`${part}_decoded`]) ?? [])
    if (errors.length > 0) {
      return (
        <Notice key={part} tone="warning" action={action}>
          {formatCount(errors.length, part)} cannot be decoded. {errors[0]}
        </Notice>
      )
    }
    return (
      action && (
        <Notice key={part} action={action}>
          The {part}s are binary, and all have the same size.
        </Notice>
      )
    )
  }
  return <>{PARTS.map(noticeOf)}</>
}

function likelyFormat(rows: readonly DecodedMessage[], part: Part): ReadFormat | undefined {
  const present = rows.filter((row) => row[part] !== null)
  const size = present[0]?.[part]?.size ?? 0
  if (present.some((row) => row[part]?.size !== size || 'text' in (row[`${part}_decoded`] ?? {}))) return undefined
  return present.some((row) => plainTextOf(row[part]!) === null) ? FORMAT_BY_SIZE[size] : undefined
}
