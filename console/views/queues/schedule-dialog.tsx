// Creates or replaces a schedule.

import { useState } from 'preact/hooks'
import type { WholeSchedule } from '../../../service/api/dms/queues/schedules.ts'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { membersOf } from '../messages/payload.ts'
import { draftMembers, draftOf, MessageFields } from './message-fields.tsx'
import { labelsFault, NAME_PATTERN } from './queue.ts'

interface ScheduleDialogProps {
  /** That of the queue's schedules. */
  url: string
  /** The JSON text of the schedule to change. */
  original?: string
  takenNames: readonly string[]
  hasPriorities: boolean | undefined
  onSaved(): void
  onClose(): void
}

const memberOf = (text: string, member: string) => membersOf(text).find(({ name }) => name === member)?.source

function nameFaultOf(name: string, takenNames: readonly string[]): string | null {
  if (!new RegExp(`^(${NAME_PATTERN})?$`).test(name)) return 'A name can have only letters, digits, _ and -.'
  return takenNames.includes(name) ? 'The queue has a schedule of this name.' : null
}

export function ScheduleDialog(props: ScheduleDialogProps) {
  const { url, original = '{}', takenNames, hasPriorities, onSaved, onClose } = props
  const old: Partial<WholeSchedule> = JSON.parse(original)
  const oldMessage = memberOf(original, 'message') ?? '{}'
  const [name, setName] = useState(old.name ?? '')
  const [cron, setCron] = useState(old.cron ?? '')
  const [timeZone, setTimeZone] = useState(old.time_zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone)
  const [draft, setDraft] = useState(() =>
    draftOf({
      body: memberOf(oldMessage, 'body'),
      labels: old.message?.tags,
      key: old.message?.key,
      priority: old.message?.priority,
      attributes: memberOf(oldMessage, 'attributes'),
    }),
  )
  const isNew = old.name === undefined
  const nameFault = isNew ? nameFaultOf(name, takenNames) : null

  const save = async () => {
    const timing = JSON.stringify({ cron, time_zone: timeZone.trim() }).slice(1, -1)
    const rawBody = `{"message":{${draftMembers(draft)}},${timing}}`
    await api('PUT', url + path`/${name}`, { rawBody })
    toast(`Saved the schedule ${name}`)
    onSaved()
  }
  return (
    <FormDialog
      title={isNew ? 'Create a schedule' : `Edit the schedule ${name}`}
      description="You become its owner, and it sends only while you may send to the queue."
      size="wide"
      submitLabel="Save"
      canSubmit={(nameFault ?? labelsFault(draft.labels)) === null}
      onSubmit={save}
      onClose={onClose}
    >
      {isNew && (
        <TextField
          label="Name"
          mono
          required
          maxLength={64}
          hint="Letters, digits, _ and -"
          error={nameFault}
          value={name}
          onChange={setName}
        />
      )}
      <Columns>
        <TextField
          label="Cron expression"
          mono
          required
          placeholder="30 2 * * MON-FRI"
          hint="Minute, hour, day, month and weekday"
          value={cron}
          onChange={setCron}
        />
        <TextField label="Time zone" required hint="Such as Europe/Berlin" value={timeZone} onChange={setTimeZone} />
      </Columns>
      <MessageFields draft={draft} onChange={setDraft} hasPriorities={hasPriorities} />
    </FormDialog>
  )
}
