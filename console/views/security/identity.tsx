// What the views of users and projects share.

import type { ProjectView } from '../../../service/api/keystone/projects.ts'
import type { AssignmentView } from '../../../service/api/keystone/roles.ts'
import type { UserView as ShownUser } from '../../../service/api/keystone/users.ts'
import { api } from '../../core/api.ts'
import { Badge } from '../../ui/display.tsx'
import { TextField } from '../../ui/fields.tsx'

/** A user or a project. */
export type Described = Required<Omit<ProjectView, 'domain_id'>>

export type UserView = Described & Pick<ShownUser, 'identity_provider' | 'kafka_link' | 'principal'>

export type Assignment = AssignmentView

export const loadProjects = async (signal: AbortSignal) =>
  (await api<{ projects: Described[] }>('GET', '/v3/projects', { signal })).projects

export async function loadAssignments(signal: AbortSignal, userId?: string) {
  const options = { query: { 'user.id': userId }, signal }
  return (await api<{ role_assignments: Assignment[] }>('GET', '/v3/role_assignments', options)).role_assignments
}

export const EnabledBadge = ({ enabled }: { enabled: boolean }) => (
  <Badge dot tone={enabled ? 'success' : 'neutral'}>
    {enabled ? 'Enabled' : 'Disabled'}
  </Badge>
)

interface TextProps {
  value: string
  onChange(value: string): void
}

const NAME = /^\w[\w.@-]*$/
const NAME_RULE = 'Letters, digits and _ . @ -, beginning with a letter, a digit or _.'

export const isValidName = (name: string): boolean => NAME.test(name)

export const NameField = (props: TextProps) => (
  <TextField
    {...props}
    label="Name"
    required
    maxLength={64}
    hint="It cannot be changed later."
    error={props.value !== '' && !isValidName(props.value) && NAME_RULE}
  />
)

export const DescriptionField = (props: TextProps) => <TextField {...props} label="Description" maxLength={256} />

export const PasswordField = (props: TextProps & { hint: string; required?: boolean }) => (
  <TextField {...props} label="Password" type="password" autocomplete="new-password" minLength={8} maxLength={256} />
)
