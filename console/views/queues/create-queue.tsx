// Creates a queue, by default with dead letters and a first group, so that it can be used at once.

import { useState } from 'preact/hooks'
import { api, inProject } from '../../core/api.ts'
import { messageOf } from '../../core/http.ts'
import { navigate } from '../../core/location.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { toast } from '../../ui/toast.tsx'
import { MODES, type Mode, NAME_PATTERN, queueHref, queueUrl } from './queue.ts'
import { areValid, NEW_SETTINGS, SettingFields, type Settings, settingsBody } from './setting-fields.tsx'

const MODE_OPTIONS = Object.entries(MODES).map(([value, { label }]) => ({ value: value as Mode, label }))

export function CreateQueueDialog({ onClose }: { onClose(): void }) {
  const [name, setName] = useState('')
  const [mode, setMode] = useState<Mode>('NORMAL')
  const [group, setGroup] = useState('default')
  const [settings, setSettings] = useState<Settings>(NEW_SETTINGS)

  const create = async () => {
    const body = { name, queue_mode: mode, ...settingsBody(mode, settings) }
    const queue = await api<{ id: string }>('POST', inProject('/queues'), { body })
    try {
      if (group !== '') await api('POST', queueUrl(queue, '/groups'), { body: { groups: [{ name: group }] } })
      toast(`Created the queue ${name}`)
    } catch (error) {
      toast(`The queue ${name} was created, but not its group. ${messageOf(error)}`, 'warning')
    }
    navigate(queueHref(queue), { replace: true })
  }
  return (
    <FormDialog
      title="Create a queue"
      submitLabel="Create"
      canSubmit={areValid(settings)}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        label="Name"
        required
        mono
        maxLength={64}
        pattern={NAME_PATTERN}
        hint="Letters, digits, _ and -"
        value={name}
        onChange={setName}
      />
      <SelectField<Mode> label="Type" options={MODE_OPTIONS} hint={MODES[mode].hint} value={mode} onChange={setMode} />
      <TextField
        label="First group"
        mono
        maxLength={32}
        pattern={NAME_PATTERN}
        hint="Workers receive as members of a group. Leave it empty for none."
        value={group}
        onChange={setGroup}
      />
      <SettingFields mode={mode} value={settings} onChange={setSettings} />
    </FormDialog>
  )
}
