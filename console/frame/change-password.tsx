// The dialog in which users change their own password.

import { useState } from 'preact/hooks'
import { changePassword } from '../core/session.ts'
import { FormDialog } from '../ui/dialog.tsx'
import { TextField } from '../ui/fields.tsx'
import { toast } from '../ui/toast.tsx'

export function ChangePassword({ onClose }: { onClose(): void }) {
  const [current, setCurrent] = useState('')
  const [password, setPassword] = useState('')
  const [repeated, setRepeated] = useState('')
  const change = async () => {
    if (repeated !== password) throw new Error('The two new passwords differ.')
    await changePassword(current, password)
    toast('Password changed')
  }
  return (
    <FormDialog
      title="Change password"
      description="This logs you out everywhere else. Access keys stay valid."
      submitLabel="Change password"
      onSubmit={change}
      onClose={onClose}
    >
      <TextField
        label="Current password"
        type="password"
        autocomplete="current-password"
        required
        value={current}
        onChange={setCurrent}
      />
      <TextField
        label="New password"
        type="password"
        autocomplete="new-password"
        hint="8 to 256 characters"
        required
        minLength={8}
        value={password}
        onChange={setPassword}
      />
      <TextField
        label="Repeat the new password"
        type="password"
        autocomplete="new-password"
        required
        value={repeated}
        onChange={setRepeated}
      />
    </FormDialog>
  )
}
