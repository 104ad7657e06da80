// The users of the console and the REST API.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { messageOf, path } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { SearchBox } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import {
  type Assignment,
  type Described,
  DescriptionField,
  EnabledBadge,
  isValidName,
  loadAssignments,
  NameField,
  PasswordField,
  type UserView,
} from './identity.tsx'
import { GrantFields, grantPath, NEW_GRANT } from './roles.tsx'

const SHOWN_ROLES = 3

async function load(signal: AbortSignal) {
  const [{ users }, assignments] = await Promise.all([
    api<{ users: UserView[] }>('GET', '/v3/users', { signal }),
    loadAssignments(signal),
  ])
  const byUser = Map.groupBy(assignments, ({ user }) => user.id)
  return users.map((user) => ({ ...user, roles: byUser.get(user.id) ?? [] }))
}

export function Users() {
  const list = useList({ sort: 'name' })
  const users = useResource(load, [])
  const [isCreating, setCreating] = useState(false)
  return (
    <Page
      title="Users"
      description="Who can use the console and the REST API. Kafka logins are separate unless you link them."
      actions={
        <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
          Create user
        </Button>
      }
    >
      <Toolbar>
        <SearchBox label="Search users" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={users}>
        {(all) => (
          <Table
            label="Users"
            {...pageLocally(all, list, ({ name }) => name, { name: ({ name }) => name })}
            rowKey={({ id }) => id}
            columns={[
              { title: 'Name', sort: 'name', cell: ({ id, name }) => <a href={href(path`/users/${id}`)}>{name}</a> },
              {
                title: 'Description',
                kind: 'fill',
                cell: (user) =>
                  user.description || (user.identity_provider && <span class="muted">Single sign-on</span>),
              },
              { title: 'Roles', cell: ({ roles }) => <Roles roles={roles} /> },
              { title: 'State', kind: 'narrow', cell: ({ enabled }) => <EnabledBadge enabled={enabled} /> },
            ]}
          />
        )}
      </Loaded>
      {isCreating && <CreateUser onClose={() => setCreating(false)} />}
    </Page>
  )
}

function Roles({ roles }: { roles: readonly Assignment[] }) {
  if (roles.length === 0) return <span class="muted">None</span>
  return (
    <span class="nowrap">
      {roles.slice(0, SHOWN_ROLES).map(({ role, scope: { project } }) => (
        <>
          <Badge tone={project ? 'neutral' : 'info'}>
            {role.name} in {project?.name ?? 'the cluster'}
          </Badge>{' '}
        </>
      ))}
      {roles.length > SHOWN_ROLES && <span class="muted">+{roles.length - SHOWN_ROLES}</span>}
    </span>
  )
}

function CreateUser({ onClose }: { onClose(): void }) {
  const [name, setName] = useState('')
  const [description, setDescription] = useState('')
  const [password, setPassword] = useState('')
  const [grant, setGrant] = useState(NEW_GRANT)
  const create = async () => {
    const body = { user: { name, description, password: password || undefined } }
    const { user } = await api<{ user: Described }>('POST', '/v3/users', { body })
    try {
      await api('PUT', grantPath(user.id, grant))
      toast(`Created the user ${name}`)
    } catch (error) {
      toast(`The user ${name} was created without a role. ${messageOf(error)}`, 'warning')
    }
    return navigate(href(path`/users/${user.id}`))
  }
  return (
    <FormDialog
      title="Create a user"
      submitLabel="Create user"
      canSubmit={isValidName(name)}
      onSubmit={create}
      onClose={onClose}
    >
      <NameField value={name} onChange={setName} />
      <DescriptionField value={description} onChange={setDescription} />
      {canCreateCredentials() && (
        <PasswordField
          value={password}
          onChange={setPassword}
          hint="At least 8 characters. Leave it empty for a program that uses only access keys."
        />
      )}
      <GrantFields value={grant} onChange={setGrant} />
    </FormDialog>
  )
}
