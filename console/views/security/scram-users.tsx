// The users who log in to Kafka listeners with SASL/SCRAM.

import { useState } from 'preact/hooks'
import type { ScramUser } from '../../../service/api/milena/security/scram-users.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { useList } from '../../core/list.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { SearchBox, SelectField, TextField } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { PasswordField } from './identity.tsx'

const USERS = '/milena/v1/scram-users'
const BOTH = 'both'
const MECHANISMS = ['SCRAM-SHA-512', 'SCRAM-SHA-256']

export function ScramUsers() {
  const list = useList({ sort: 'name' })
  const page = useResource(
    (signal) => api<{ total: number; users: ScramUser[] }>('GET', USERS, { query: list.query, signal }),
    [list.key],
  )
  const [edited, setEdited] = useState<ScramUser | 'new' | null>(null)
  const [deleted, setDeleted] = useState<string | null>(null)
  const remove = async (name: string) => {
    await api('DELETE', USERS + path`/${name}`)
    toast(`Deleted the SCRAM user ${name}`)
    page.reload()
  }
  const menu = (user: ScramUser) => (
    <Menu
      label={`Actions for ${user.name}`}
      items={[
        canCreateCredentials() && { label: 'Set password', icon: 'edit', onSelect: () => setEdited(user) },
        { label: 'ACLs', icon: 'shield', onSelect: () => navigate(href('/acls', { search: `User:${user.name}` })) },
        { label: 'Delete', icon: 'trash', danger: true, onSelect: () => setDeleted(user.name) },
      ]}
    />
  )
  const mechanisms = ({ credentials }: ScramUser) => (
    <Row>
      {credentials.map(({ mechanism, iterations }) => (
        <Badge key={mechanism} title={`${formatNumber(iterations)} iterations`}>
          {mechanism}
        </Badge>
      ))}
    </Row>
  )
  return (
    <Page
      title="SCRAM users"
      description="The logins of Kafka clients on SASL listeners. Console users are separate unless you link them."
      actions={
        canCreateCredentials() ? (
          <Button kind="primary" icon="plus" onClick={() => setEdited('new')}>
            Create SCRAM user
          </Button>
        ) : (
          <span class="muted">Log in as a local user to create one.</span>
        )
      }
    >
      <Toolbar>
        <SearchBox label="Search SCRAM users" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={page}>
        {({ users, total }) => (
          <Table
            label="SCRAM users"
            rows={users}
            rowKey={({ name }) => name}
            list={list}
            total={total}
            empty={
              <EmptyState icon="lock" title="No SCRAM users">
                Create one for each application. It can log in at a listener with SASL_SSL or SASL_PLAINTEXT whose{' '}
                <span class="mono">sasl.enabled.mechanisms</span> has the user's mechanism.
              </EmptyState>
            }
            columns={[
              { title: 'Name', sort: 'name', cell: ({ name }) => <span class="strong">{name}</span> },
              { title: 'Mechanisms', cell: mechanisms },
              { title: 'Actions', kind: 'actions', cell: menu },
            ]}
          />
        )}
      </Loaded>
      {edited && (
        <ScramForm user={edited === 'new' ? null : edited} onSaved={page.reload} onClose={() => setEdited(null)} />
      )}
      {deleted !== null && (
        <ConfirmByName
          title="Delete the SCRAM user"
          name={deleted}
          confirmLabel="Delete SCRAM user"
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(null)}
        >
          <p>New logins are refused, and open connections are closed. The user's ACLs stay.</p>
        </ConfirmByName>
      )}
    </Page>
  )
}

function ScramForm({ user, onSaved, onClose }: { user: ScramUser | null; onSaved(): void; onClose(): void }) {
  const [name, setName] = useState(user?.name ?? '')
  const [password, setPassword] = useState('')
  const [mechanism, setMechanism] = useState(BOTH)
  const save = async () => {
    const mechanisms = mechanism === BOTH ? MECHANISMS : [mechanism]
    if (user === null) await api('POST', USERS, { body: { name, password, mechanisms } })
    else await api('PUT', USERS + path`/${name}`, { body: { password } })
    toast(user ? `Set the password of ${name}` : `Created the SCRAM user ${name}`)
    return onSaved()
  }
  return (
    <FormDialog
      title={user ? `Set the password of ${name}` : 'Create a SCRAM user'}
      submitLabel={user ? 'Set password' : 'Create'}
      onSubmit={save}
      onClose={onClose}
    >
      {!user && <TextField label="Name" required maxLength={256} value={name} onChange={setName} />}
      <PasswordField required hint="At least 8 characters." value={password} onChange={setPassword} />
      {!user && (
        <SelectField
          label="Mechanism"
          options={[{ value: BOTH, label: 'Both' }, ...MECHANISMS]}
          value={mechanism}
          onChange={setMechanism}
        />
      )}
    </FormDialog>
  )
}
