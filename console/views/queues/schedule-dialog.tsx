// Creates or replaces a schedule. Its body and attributes stay text throughout, so that numbers keep every digit.

import { useState } from 'preact/hooks'
import type { WholeSchedule } from '../../../service/api/dms/queues/schedules.ts'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { PairsField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { isJson, membersOf } from '../messages/payload.ts'
import { labelsFault, labelsIn } from './queue.ts'
import { attributesJson, pairsOf } from './send-dialog.tsx'

interface ScheduleDialogProps {
  /** That of the queue's schedules. */
  url: string
  /** The JSON text of the schedule to change. */
  original?: string
  takenNames: readonly string[]
  onSaved(): void
  onClose(): void
}

const memberOf = (text: string, member: string) => membersOf(text).find(({ name }) => name === member)?.source

export function ScheduleDialog({ url, original = '{}', takenNames, onSaved, onClose }: ScheduleDialogProps) {
  const old: Partial<WholeSchedule> = JSON.parse(original)
  const oldMessage = memberOf(original, 'message') ?? '{}'
  const oldAttributes = memberOf(oldMessage, 'attributes') ?? '{}'
  const [name, setName] = useState(old.name ?? '')
  const [cron, setCron] = useState(old.cron ?? '')
  const [timeZone, setTimeZone] = useState(old.time_zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone)
  const [body, setBody] = useState(memberOf(oldMessage, 'body') ?? '')
  const [labels, setLabels] = useState(old.message?.tags?.join(', ') ?? '')
  const [key, setKey] = useState(old.message?.key ?? '')
  const [attributes, setAttributes] = useState(pairsOf(oldAttributes))
  const isNew = old.name === undefined
  const nameFault = isNew && takenNames.includes(name) ? 'The queue has a schedule of this name.' : null

  const save = async () => {
    const members = [
      `"body":${isJson(body) ? body : JSON.stringify(body)}`,
      `"attributes":${attributesJson(attributes, oldAttributes)}`,
      `"tags":${JSON.stringify(labelsIn(labels))}`,
      `"key":${JSON.stringify(key || null)}`,
    ]
    const rawBody = `{"message":{${members.join()}},${JSON.stringify({ cron, time_zone: timeZone.trim() }).slice(1)}`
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
      canSubmit={(nameFault ?? labelsFault(labels)) === null}
      onSubmit={save}
      onClose={onClose}
    >
      {isNew && (
        <TextField
          label="Name"
          mono
          required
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
      <TextArea
        label="Body"
        mono
        required
        rows={5}
        hint={body === '' || isJson(body) ? 'JSON, or any text' : 'This is not JSON, and is sent as a string.'}
        value={body}
        onChange={setBody}
      />
      <Columns>
        <TextField
          label="Labels"
          mono
          hint="Up to three, separated by commas"
          error={labelsFault(labels)}
          value={labels}
          onChange={setLabels}
        />
        <TextField label="Key" mono value={key} onChange={setKey} />
      </Columns>
      <PairsField label="Attributes" noun="attribute" value={attributes} onChange={setAttributes} />
    </FormDialog>
  )
}
