// The name and the password of a new user of an instance.

import { TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { NAME_HINT, NAME_PATTERN } from './instance.ts'

export interface Login {
  readonly user: string
  readonly password: string
}

export function LoginFields({ value, onChange }: { value: Login; onChange(login: Login): void }) {
  return (
    <Columns>
      <TextField
        label="User"
        required
        mono
        minLength={4}
        maxLength={64}
        pattern={NAME_PATTERN}
        hint={NAME_HINT}
        value={value.user}
        onChange={(user) => onChange({ ...value, user })}
      />
      <TextField
        label="Password"
        type="password"
        required
        autocomplete="new-password"
        pattern="[ -~]{8,32}"
        hint="8 to 32 ASCII characters, with three of: lower case, upper case, digits, others"
        value={value.password}
        onChange={(password) => onChange({ ...value, password })}
      />
    </Columns>
  )
}
