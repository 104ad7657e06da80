// Creates, edits, disables and deletes a key.

import { useState } from 'preact/hooks'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { callKms, type Key } from './key.ts'

interface Props {
  onChange(): void
  onClose(): void
}

/** Without `edited`, it creates a key. */
export function KeyForm({ edited, onChange, onClose }: Props & { edited?: Key }) {
  const [alias, setAlias] = useState(edited?.key_alias ?? '')
  const [description, setDescription] = useState(edited?.key_description ?? '')
  const save = async () => {
    if (edited === undefined) await callKms('create-key', { key_alias: alias, key_description: description })
    else {
      const { key_id } = edited
      if (alias !== edited.key_alias) await callKms('update-key-alias', { key_id, key_alias: alias })
      if (description !== edited.key_description) {
        await callKms('update-key-description', { key_id, key_description: description })
      }
    }
    toast(`${edited ? 'Saved' : 'Created'} the key ${alias}`)
    onChange()
  }
  return (
    <FormDialog
      title={edited ? `Edit ${edited.key_alias}` : 'Create a key'}
      submitLabel={edited ? 'Save' : 'Create'}
      onSubmit={save}
      onClose={onClose}
    >
      <TextField
        label="Alias"
        required
        mono
        pattern="[\w:\/\-]{1,255}"
        hint="Letters, digits and : / _ -"
        value={alias}
        onChange={setAlias}
      />
      <TextField label="Description" maxLength={255} value={description} onChange={setDescription} />
    </FormDialog>
  )
}

/** `users` are the names of the instances that the key encrypts. */
export function DisableDialog({ target, users, onChange, onClose }: Props & { target: Key; users: readonly string[] }) {
  const disable = async () => {
    await callKms('disable-key', { key_id: target.key_id })
    toast(`Disabled the key ${target.key_alias}`)
    onChange()
  }
  return (
    <FormDialog title={`Disable ${target.key_alias}`} danger submitLabel="Disable" onSubmit={disable} onClose={onClose}>
      <p>The key neither encrypts nor decrypts until it is enabled again.</p>
      {users.length > 0 && (
        <Notice tone="warning">Meanwhile no broker of these instances can start: {users.join(', ')}.</Notice>
      )}
    </FormDialog>
  )
}

export function DeleteDialog({ target, onChange, onClose }: Props & { target: Key }) {
  const [days, setDays] = useState('30')
  const schedule = async () => {
    await callKms('schedule-key-deletion', { key_id: target.key_id, pending_days: Number(days) })
    toast(`The key ${target.key_alias} will be deleted in ${days} days`)
    onChange()
  }
  return (
    <ConfirmByName
      title="Delete the key"
      name={target.key_alias}
      confirmLabel="Schedule deletion"
      onConfirm={schedule}
      onClose={onClose}
    >
      <p>The key is disabled at once. After its deletion, nothing that it has encrypted can be read.</p>
      <TextField
        label="Days until the deletion"
        type="number"
        required
        min={7}
        max={1096}
        hint="Until then it can be cancelled."
        value={days}
        onChange={setDays}
      />
    </ConfirmByName>
  )
}
