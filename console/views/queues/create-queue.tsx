// Creates a queue, by default with dead letters and a first group, so that it can be used at once.

import { useState } from 'preact/hooks'
import { MAX_QUEUE_NAME_LENGTH, modeOfName, nameMistake } from '../../../protocol/queue-name.ts'
import { FIRST_GROUP } from '../../../protocol/queue-settings.ts'
import { api, inProject } from '../../core/api.ts'
import { navigate } from '../../core/location.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { toast } from '../../ui/toast.tsx'
import { MODES, type Mode, NAME_PATTERN, queueHref } from './queue.ts'
import { areValid, defaultSettings, SettingFields, type Settings, settingsBody } from './setting-fields.tsx'

const MODE_OPTIONS = Object.entries(MODES).map(([value, { label }]) => ({ value: value as Mode, label }))

export function CreateQueueDialog({ onClose }: { onClose(): void }) {
  const [name, setName] = useState('')
  const [isSqs, setSqs] = useState(false)
  // What has not been chosen follows the name and the defaults.
  const defaults = isSqs ? 'sqs' : 'rest'
  const [mode = modeOfName(name), setMode] = useState<Mode>()
  const [group = FIRST_GROUP[defaults], setGroup] = useState<string>()
  const [edits, setEdits] = useState<Partial<Settings>>({})
  const settings = { ...defaultSettings(defaults, mode), ...edits }
  const mistake = name === '' ? null : nameMistake(name, mode)

  const create = async () => {
    const fields = settingsBody(mode, settings, defaultSettings(defaults, mode))
    const body = { name, queue_mode: mode, defaults, ...fields, groups: group === '' ? undefined : [{ name: group }] }
    const queue = await api<{ id: string }>('POST', inProject('/queues'), { body })
    toast(`Created the queue ${name}`)
    navigate(queueHref(queue), { replace: true })
  }
  return (
    <FormDialog
      title="Create a queue"
      submitLabel="Create"
      canSubmit={mistake === null && areValid(settings)}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        label="Name"
        required
        mono
        maxLength={MAX_QUEUE_NAME_LENGTH}
        hint="Letters, digits, _ and -. For SQS, a FIFO queue ends with .fifo."
        error={mistake}
        value={name}
        onChange={setName}
      />
      <SelectField<Mode> label="Type" options={MODE_OPTIONS} hint={MODES[mode].hint} value={mode} onChange={setMode} />
      <Checkbox
        label="Use the defaults of SQS"
        hint="The queue is the same as one from CreateQueue."
        value={isSqs}
        onChange={setSqs}
      />
      <TextField
        label="First group"
        required={isSqs}
        mono
        maxLength={32}
        pattern={NAME_PATTERN}
        hint={`Workers receive as members of a group.${isSqs ? '' : ' Leave it empty for none.'}`}
        value={group}
        onChange={setGroup}
      />
      <SettingFields mode={mode} value={settings} onChange={(change) => setEdits({ ...edits, ...change })} />
    </FormDialog>
  )
}
