// The roles of one user, and the fields that choose a role.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { type Account, currentSession, ROLES, type Role, refreshSession } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Card, Columns } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Assignment, loadAssignments, loadProjects } from './identity.tsx'

const DOMAIN_ID = 'default'

/** `target` is a project's id or the domain's. */
export interface Grant {
  readonly target: string
  readonly role: Role
}

const IN_PROJECT: Readonly<Record<Role, string>> = {
  'read-only': "Sees the project's queues and counters",
  user: 'Also sends, receives and acknowledges',
  full: "Also creates, changes and deletes the project's resources",
  admin: '',
}

const ON_DOMAIN: Readonly<Record<Role, string>> = {
  'read-only': 'Sees all projects, topics, groups and brokers, but no messages',
  user: 'Also reads and sends messages everywhere',
  full: 'Also creates, changes and deletes queues, topics and groups',
  admin: 'Everything, including users, ACLs and the audit trail',
}

const meaningOf = ({ target, role }: Grant) => (target === DOMAIN_ID ? ON_DOMAIN : IN_PROJECT)[role]
const grantOf = ({ scope, role }: Assignment): Grant => ({ target: scope.project?.id ?? DOMAIN_ID, role: role.name })

/** A project would hide the topics, and the domain would show all projects, so the administrator has to choose. */
export const NEW_GRANT: Grant = { target: '', role: 'read-only' }

export const grantPath = (userId: string, { target, role }: Grant): string =>
  path`/v3/${target === DOMAIN_ID ? 'domains' : 'projects'}/${target}/users/${userId}/roles/${role}`

export function GrantFields({ value, onChange }: { value: Grant; onChange(grant: Grant): void }) {
  const projects = useResource(loadProjects, [])
  const targets = (projects.data ?? []).map(({ id, name }) => ({ value: id, label: `Project ${name}` }))
  const rolesAt = (target: string) => ROLES.filter((role) => role !== 'admin' || target === DOMAIN_ID)
  const setTarget = (target: string) =>
    onChange({ target, role: rolesAt(target).includes(value.role) ? value.role : 'full' })
  return (
    <>
      <ErrorNotice error={projects.error} />
      <Columns>
        <SelectField
          label="Applies to"
          required
          options={[
            { value: '', label: 'Choose…' },
            { value: DOMAIN_ID, label: 'The whole cluster (domain)' },
            ...targets,
          ]}
          value={value.target}
          onChange={setTarget}
        />
        <SelectField
          label="Role"
          options={rolesAt(value.target)}
          value={value.role}
          onChange={(role) => onChange({ ...value, role })}
        />
      </Columns>
      <p class="muted">
        {value.target !== '' && `${meaningOf(value)}. `}
        {value.target !== DOMAIN_ID && 'Topics, groups, schemas and brokers need a role on the whole cluster.'}
      </p>
    </>
  )
}

export function RolesCard({ user }: { user: Account }) {
  const assignments = useResource((signal) => loadAssignments(signal, user.id), [user.id])
  const [added, setAdded] = useState<Grant | null>(null)
  const [removed, setRemoved] = useState<Grant | null>(null)
  const isSelf = user.id === currentSession().user.id
  const isLocal = user.identity_provider === undefined
  const change = async (method: 'PUT' | 'DELETE', grant: Grant) => {
    await api(method, grantPath(user.id, grant))
    toast(method === 'PUT' ? `${user.name} has the role ${grant.role}` : `Removed the role ${grant.role}`)
    assignments.reload()
    if (isSelf) await refreshSession()
  }
  const add = (
    <Button small icon="plus" onClick={() => setAdded(NEW_GRANT)}>
      Add role
    </Button>
  )
  const remove = (one: Assignment) =>
    !(isSelf && one.role.name === 'admin') && (
      <Button
        kind="ghost"
        small
        icon="trash"
        label={`Remove ${one.role.name} in ${one.scope.project?.name ?? 'the cluster'}`}
        onClick={() => setRemoved(grantOf(one))}
      />
    )
  return (
    <Card title="Roles" flush actions={isLocal && add}>
      <Loaded resource={assignments}>
        {(rows) => (
          <Table
            label="Roles"
            rows={rows}
            rowKey={(one) => grantPath(user.id, grantOf(one))}
            empty={
              <EmptyState icon="shield" title="No roles">
                {isLocal
                  ? 'This user can log in, but sees nothing.'
                  : 'Each login gives the roles of the user’s groups, for as long as the session lasts.'}
              </EmptyState>
            }
            columns={[
              { title: 'Applies to', cell: ({ scope }) => scope.project?.name ?? 'The whole cluster' },
              { title: 'Role', cell: ({ role }) => <Badge>{role.name}</Badge> },
              { title: 'Meaning', kind: 'fill', cell: (one) => <span class="muted">{meaningOf(grantOf(one))}</span> },
              { title: 'Actions', kind: 'actions', cell: remove },
            ]}
          />
        )}
      </Loaded>
      {added && (
        <FormDialog
          title={`Add a role for ${user.name}`}
          submitLabel="Add role"
          onSubmit={() => change('PUT', added)}
          onClose={() => setAdded(null)}
        >
          <GrantFields value={added} onChange={setAdded} />
        </FormDialog>
      )}
      {removed && (
        <ConfirmByName
          title={`Remove the role ${removed.role}`}
          name={user.name}
          confirmLabel="Remove role"
          onConfirm={() => change('DELETE', removed)}
          onClose={() => setRemoved(null)}
        >
          <p>It ends at once, also for tokens and access keys that are in use.</p>
        </ConfirmByName>
      )}
    </Card>
  )
}
