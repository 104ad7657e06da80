// The settings that a queue is created with and that can be changed later.

import { Checkbox, TextField } from '../../ui/fields.tsx'
import { isKafkaMode, type Mode, type Queue } from './queue.ts'

export interface Settings {
  readonly description: string
  readonly hasDeadLetters: boolean
  readonly attempts: string
  readonly retentionHours: string
}

export const NEW_SETTINGS: Settings = { description: '', hasDeadLetters: true, attempts: '3', retentionHours: '72' }

export const settingsOf = ({ description, max_consume_count: attempts, reservation }: Queue): Settings => ({
  description,
  hasDeadLetters: attempts !== undefined,
  attempts: String(attempts ?? NEW_SETTINGS.attempts),
  retentionHours: String(reservation / 60),
})

export function settingsBody(mode: Mode, { description, hasDeadLetters, attempts, retentionHours }: Settings): object {
  if (isKafkaMode(mode)) return { description, retention_hours: Number(retentionHours) }
  return { description, ...(hasDeadLetters && { redrive_policy: 'enable', max_consume_count: Number(attempts) }) }
}

export interface SettingFieldsProps {
  mode: Mode
  value: Settings
  onChange(value: Settings): void
  /** The queue has dead letters already, and they cannot be turned off. */
  keepsDeadLetters?: boolean
}

export function SettingFields({ mode, value, onChange, keepsDeadLetters }: SettingFieldsProps) {
  const field = <Name extends keyof Settings>(name: Name) => ({
    value: value[name],
    onChange: (changed: Settings[Name]) => onChange({ ...value, [name]: changed }),
  })
  const isKafka = isKafkaMode(mode)
  return (
    <>
      {isKafka && (
        <TextField label="Retention in hours" type="number" required min={1} max={72} {...field('retentionHours')} />
      )}
      {!isKafka && !keepsDeadLetters && (
        <Checkbox
          label="Keep dead letters"
          hint="Otherwise a failing message comes again until it expires. Once on, this stays on."
          {...field('hasDeadLetters')}
        />
      )}
      {!isKafka && value.hasDeadLetters && (
        <TextField
          label="Attempts"
          type="number"
          required
          min={1}
          max={100}
          hint="A message that fails or times out this often becomes a dead letter."
          {...field('attempts')}
        />
      )}
      <TextField
        label="Description"
        maxLength={160}
        error={/[<>]/.test(value.description) && 'A description cannot contain < or >.'}
        {...field('description')}
      />
    </>
  )
}
