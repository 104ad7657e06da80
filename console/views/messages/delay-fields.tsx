// The delay of a message that is being sent, as a duration or as a time.

import { MAX_DELAY_MS } from '../../../protocol/records/queue-headers.ts'
import { TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'

/** At most one of the two is filled in. */
interface DelayDraft {
  readonly seconds: string
  readonly time: string
}

export const NO_DELAY: DelayDraft = { seconds: '', time: '' }

/** The field `delay_time` of a send; undefined if nothing is filled in. */
export function delayTimeOf({ seconds, time }: DelayDraft): number | string | undefined {
  if (time !== '') return new Date(time).toISOString()
  return seconds === '' ? undefined : Math.round(Number(seconds) * 1000)
}

/** From now, by this browser's clock. */
export const waitMsOf = (delayTime: number | string = 0): number =>
  typeof delayTime === 'string' ? Date.parse(delayTime) - Date.now() : delayTime

interface DelayFieldsProps {
  draft: DelayDraft
  /** Why the message cannot be delayed; null if it can. */
  refusal: string | null
  defaultMs?: number
  onChange(draft: DelayDraft): void
}

export function DelayFields({ draft, refusal, defaultMs = 0, onChange }: DelayFieldsProps) {
  return (
    <Columns>
      <TextField
        label="Delay in seconds"
        type="number"
        min={0}
        max={MAX_DELAY_MS / 1000}
        step="any"
        disabled={refusal !== null}
        placeholder={draft.time === '' ? String(defaultMs / 1000) : ''}
        hint={refusal ?? 'At most 366 days'}
        value={draft.seconds}
        onChange={(seconds) => onChange({ ...NO_DELAY, seconds })}
      />
      <TextField
        label="Or due at"
        type="datetime-local"
        disabled={refusal !== null}
        hint="In your time zone; a past time means now"
        value={draft.time}
        onChange={(time) => onChange({ ...NO_DELAY, time })}
      />
    </Columns>
  )
}
