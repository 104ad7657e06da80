// The settings that a queue is created with and that can be changed later.

import {
  ATTEMPTS,
  BACKOFF,
  type DefaultSet,
  defaultRetries,
  fromFields,
  NO_BACKOFF,
  NUMBERS,
  parseField,
  REFERENCES,
  rangeText,
  SWITCHES,
  sqsDefaults,
  UNITS,
} from '../../../protocol/queue-settings.ts'
import { useResource } from '../../core/resource.ts'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Disclosure } from '../../ui/layout.tsx'
import { ErrorNotice } from '../../ui/states.tsx'
import { type Group, isKafkaMode, listQueues, type Mode, type Queue } from './queue.ts'

const TYPED = { ...NUMBERS, ...BACKOFF, attempts: ATTEMPTS }
type TypedName = keyof typeof TYPED
const namesOf = (rows: Partial<typeof TYPED>) => Object.keys(rows) as TypedName[]

/** The form's state. Numbers are kept as they are typed. */
export interface Settings extends Record<TypedName, string>, Record<keyof typeof SWITCHES, boolean> {
  description: string
  hasDeadLetters: boolean
  /** Empty: each group keeps its dead letters. */
  deadLetterQueueId: string
  sqsGroup: string
}

function formOf(values: Partial<Record<TypedName, number> & Record<keyof typeof SWITCHES, boolean>>): Settings {
  const textOf = (name: TypedName) => UNITS[TYPED[name].unit].format(values[name] ?? TYPED[name].default)
  return {
    ...(Object.fromEntries(namesOf(TYPED).map((name) => [name, textOf(name)])) as Record<TypedName, string>),
    deduplicatesByContent: values.deduplicatesByContent ?? SWITCHES.deduplicatesByContent.default,
    isFair: values.isFair ?? SWITCHES.isFair.default,
    hasPriorities: values.hasPriorities ?? SWITCHES.hasPriorities.default,
    expires: values.expires ?? SWITCHES.expires.default,
    description: '',
    hasDeadLetters: values.attempts !== undefined,
    deadLetterQueueId: '',
    sqsGroup: '',
  }
}

/** What a new queue has unless its request says otherwise. */
export function defaultSettings(defaults: DefaultSet, mode: Mode): Settings {
  const { backoff = NO_BACKOFF, ...retries } = defaultRetries(defaults, mode) ?? {}
  return formOf({ ...(defaults === 'sqs' && sqsDefaults('NORMAL')), ...backoff, ...retries })
}

export const areValid = (settings: Settings): boolean =>
  namesOf(TYPED).every(
    (name) => (name === 'attempts' && !settings.hasDeadLetters) || parseField(TYPED[name], settings[name]) !== null,
  )

export const settingsOf = (queue: Queue): Settings => ({
  ...formOf({ ...NO_BACKOFF, ...fromFields({ ...TYPED, ...SWITCHES }, { ...queue, ...queue.backoff }) }),
  description: queue.description,
  deadLetterQueueId: queue.dead_letter_queue_id ?? '',
  sqsGroup: queue.sqs_group ?? '',
})

function fieldsOf(mode: Mode, settings: Settings): Record<string, unknown> {
  const parsed = (rows: Partial<typeof TYPED>) =>
    Object.fromEntries(namesOf(rows).map((name) => [TYPED[name].field, parseField(TYPED[name], settings[name])]))
  const isKafka = isKafkaMode(mode)
  return {
    description: settings.description,
    redrive_policy: !isKafka && settings.hasDeadLetters ? 'enable' : 'disable',
    ...(!isKafka &&
      settings.hasDeadLetters && {
        ...parsed({ attempts: ATTEMPTS }),
        [REFERENCES.deadLetterQueueId.field]: settings.deadLetterQueueId || undefined,
      }),
    ...parsed(NUMBERS),
    ...(isKafka && { [NUMBERS.delayMs.field]: 0 }),
    backoff: parsed(BACKOFF),
    [SWITCHES.deduplicatesByContent.field]: settings.deduplicatesByContent,
    [SWITCHES.isFair.field]: mode !== 'FIFO' && settings.isFair,
    [SWITCHES.hasPriorities.field]: mode === 'NORMAL' && settings.hasPriorities,
    [SWITCHES.expires.field]: isKafka || settings.expires,
    [REFERENCES.sqsGroup.field]: settings.sqsGroup,
  }
}

/** Only what differs from `before`, so that a change which somebody else has made meanwhile stays. */
export function settingsBody(mode: Mode, settings: Settings, before: Settings) {
  const old = fieldsOf(mode, before)
  const fields = fieldsOf(mode, settings)
  const differs = (name: string) => JSON.stringify(fields[name]) !== JSON.stringify(old[name])
  // A retention alone would turn the expiry on.
  const changed = Object.entries(fields).filter(
    ([name]) => differs(name) || (name === SWITCHES.expires.field && differs(NUMBERS.retentionMs.field)),
  )
  return Object.fromEntries(changed.map(([name, value]) => [name, value ?? '']))
}

export interface SettingFieldsProps {
  mode: Mode
  value: Settings
  onChange(change: Partial<Settings>): void
  /** The queue that is being edited. */
  queue?: Queue
  groups?: readonly Group[]
}

export function SettingFields({ mode, value, onChange, queue, groups = [] }: SettingFieldsProps) {
  const field = <Name extends keyof Settings>(name: Name) => ({
    value: value[name],
    onChange: (changed: Settings[Name]) => onChange({ [name]: changed }),
  })
  const typed = (name: TypedName) => {
    const row = TYPED[name]
    const units = UNITS[row.unit].kind === 'duration' ? ', with ms, s, m, h or d' : ''
    const error = parseField(row, value[name]) === null && `From ${rangeText(row)}${units}`
    return <TextField label={row.label} hint={`${row.doc}: ${rangeText(row)}`} error={error} {...field(name)} />
  }
  const checkbox = (name: keyof typeof SWITCHES) => (
    <Checkbox label={SWITCHES[name].label} hint={`${SWITCHES[name].doc}.`} {...field(name)} />
  )
  const shared = groups.filter((group) => group.mode === 'shared').map(({ name }) => name)
  const isKafka = isKafkaMode(mode)
  return (
    <>
      {!isKafka && queue?.max_consume_count === undefined && (
        <Checkbox
          label="Keep dead letters"
          hint="Otherwise a failing message comes again without a limit. Once on, this stays on."
          {...field('hasDeadLetters')}
        />
      )}
      {!isKafka && value.hasDeadLetters && typed('attempts')}
      {mode !== 'FIFO' && checkbox('isFair')}
      {mode === 'NORMAL' && checkbox('hasPriorities')}
      {shared.length > 1 && (
        <SelectField
          label={REFERENCES.sqsGroup.label}
          hint={REFERENCES.sqsGroup.doc}
          options={queue?.sqs_group === undefined ? [{ value: '', label: 'None' }, ...shared] : shared}
          {...field('sqsGroup')}
        />
      )}
      <TextField
        label="Description"
        maxLength={160}
        error={/[<>]/.test(value.description) && 'A description cannot contain < or >.'}
        {...field('description')}
      />
      <Disclosure summary="Locks and retries">
        <Columns>
          {typed('lockDurationMs')}
          {typed('waitMs')}
        </Columns>
        <Columns>
          {typed('initialDelayMs')}
          {typed('maxDelayMs')}
        </Columns>
        <Columns>
          {typed('factor')}
          {typed('jitter')}
        </Columns>
        {!isKafka && value.hasDeadLetters && <TargetField {...{ mode, queue }} {...field('deadLetterQueueId')} />}
      </Disclosure>
      <Disclosure summary="Messages and de-duplication">
        <Columns>
          {typed('retentionMs')}
          {typed('maxMessageSize')}
        </Columns>
        <Columns>
          {typed('deduplicationWindowMs')}
          {!isKafka && typed('delayMs')}
        </Columns>
        {!isKafka && checkbox('expires')}
        {checkbox('deduplicatesByContent')}
      </Disclosure>
    </>
  )
}

function TargetField(
  props: Pick<SettingFieldsProps, 'mode' | 'queue'> & { value: string; onChange(id: string): void },
) {
  const { mode, queue, value, onChange } = props
  const queues = useResource((signal) => listQueues({}, signal), [])
  const targets = (queues.data ?? []).filter((one) => one.queue_mode === mode && one.id !== queue?.id)
  const options = [
    { value: '', label: 'None: each group keeps its own' },
    ...targets.map(({ id, name }) => ({ value: id, label: name })),
    ...(value === '' || targets.some(({ id }) => id === value) ? [] : [value]),
  ]
  return (
    <>
      <SelectField
        label={REFERENCES.deadLetterQueueId.label}
        hint="A queue of the same type"
        {...{ options, value, onChange }}
      />
      <ErrorNotice error={queues.error} />
    </>
  )
}
