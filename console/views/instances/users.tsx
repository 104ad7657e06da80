// The users who can log in to an instance.

import { useState } from 'preact/hooks'
import type { User } from '../../../service/api/dms/instances/kafka/users.ts'
import { api } from '../../core/api.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials, canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type InstanceProps, instanceUrl } from './instance.ts'
import { LoginFields } from './login-fields.tsx'

export function Users({ instance }: InstanceProps) {
  const url = instanceUrl(instance, '/users')
  const users = useResource((signal) => api<{ users: User[] }>('GET', url, { signal }), [url, instance.status])
  const [isCreating, setCreating] = useState(false)
  const [doomed, setDoomed] = useState<string | null>(null)
  const canChange = canInProject('full')

  const remove = async (name: string) => {
    await api('PUT', url, { body: { action: 'delete', users: [name] } })
    toast(`Deleted the user ${name}`)
    users.reload()
  }
  const create = canChange && canCreateCredentials() && (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      Create user
    </Button>
  )
  return (
    <Card title="Users" description="A topic without access policies is open to all of them." actions={create} flush>
      <Loaded resource={users}>
        {(loaded) => (
          <Table<User>
            label="Users"
            rows={loaded.users}
            rowKey={(user) => user.user_name}
            columns={[
              {
                title: 'Name',
                kind: 'fill',
                cell: (user) => (
                  <>
                    {user.user_name} {user.default_app && <Badge>Super user</Badge>}
                  </>
                ),
              },
              { title: 'Created', kind: 'narrow', cell: (user) => <Time value={user.created_time} /> },
              canChange && {
                title: 'Actions',
                kind: 'actions',
                cell: ({ user_name: name, default_app: isInitial }) =>
                  !isInitial && (
                    <Button kind="ghost" small icon="trash" label={`Delete ${name}`} onClick={() => setDoomed(name)} />
                  ),
              },
            ]}
          />
        )}
      </Loaded>
      {isCreating && <CreateUser url={url} onCreated={users.reload} onClose={() => setCreating(false)} />}
      {doomed !== null && (
        <ConfirmByName
          title="Delete the user"
          name={doomed}
          confirmLabel="Delete"
          onConfirm={() => remove(doomed)}
          onClose={() => setDoomed(null)}
        >
          <p>The user's ACLs are deleted too. Open connections are closed.</p>
        </ConfirmByName>
      )}
    </Card>
  )
}

function CreateUser({ url, onCreated, onClose }: { url: string; onCreated(): void; onClose(): void }) {
  const [login, setLogin] = useState({ user: '', password: '' })
  const create = async () => {
    await api('POST', url, { body: { user_name: login.user, user_passwd: login.password } })
    toast(`Created the user ${login.user}`)
    onCreated()
  }
  return (
    <FormDialog title="Create a user" submitLabel="Create" onSubmit={create} onClose={onClose}>
      <LoginFields value={login} onChange={setLogin} />
    </FormDialog>
  )
}
