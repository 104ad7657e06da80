// One user: description, password, roles and access keys.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { path } from '../../core/http.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials, currentSession, refreshSession } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Facts } from '../../ui/display.tsx'
import { Checkbox } from '../../ui/fields.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { AccessKeysCard } from './access-keys.tsx'
import { DescriptionField, EnabledBadge, PasswordField, type UserView } from './identity.tsx'
import { RolesCard } from './roles.tsx'

export function UserPage({ params: { id = '' } }: ViewProps) {
  const url = path`/v3/users/${id}`
  const resource = useResource(async (signal) => (await api<{ user: UserView }>('GET', url, { signal })).user, [id])
  const [dialog, setDialog] = useState<'edit' | 'link' | 'delete' | null>(null)
  const user = resource.data
  const isSelf = id === currentSession().user.id
  const close = () => setDialog(null)
  const remove = async () => {
    await api('DELETE', url)
    toast(`Deleted the user ${user?.name}`)
    navigate(href('/users'))
  }
  const actions = (
    <>
      <Button icon="edit" onClick={() => setDialog('edit')}>
        Edit
      </Button>
      <Button onClick={() => setDialog('link')}>{user?.kafka_link ? 'Unlink' : 'Link'} Kafka login</Button>
      {!isSelf && (
        <Button kind="danger" icon="trash" onClick={() => setDialog('delete')}>
          Delete
        </Button>
      )}
    </>
  )
  return (
    <Page
      title={user?.name ?? 'User'}
      description={user?.description}
      crumbs={[{ label: 'Users', href: href('/users') }]}
      badges={user && <EnabledBadge enabled={user.enabled} />}
      actions={user && actions}
    >
      <Loaded resource={resource}>
        {(user) => (
          <>
            <Card>
              <Facts
                facts={[
                  ['Id', <span class="mono">{id}</span>],
                  ['Principal', <span class="mono">{user.principal}</span>],
                  ['Kafka login', user.kafka_link ? `Linked to ${user.name}` : 'Not linked'],
                  [
                    'Logs in',
                    user.identity_provider ? `Through ${user.identity_provider}` : 'With a password or a key',
                  ],
                  ['ACLs', <a href={href('/acls', { search: user.principal })}>ACLs of this principal</a>],
                  ['Activity', <a href={href('/audit', { user: user.name })}>Events in the audit trail</a>],
                ]}
              />
            </Card>
            <RolesCard user={user} />
            {user.identity_provider === undefined && <AccessKeysCard user={user} />}
            {dialog === 'edit' && <EditUser user={user} isSelf={isSelf} onSaved={resource.reload} onClose={close} />}
            {dialog === 'link' && <ChangeLink user={user} isSelf={isSelf} onSaved={resource.reload} onClose={close} />}
            {dialog === 'delete' && (
              <ConfirmByName
                title="Delete the user"
                name={user.name}
                confirmLabel="Delete user"
                onConfirm={remove}
                onClose={close}
              >
                <p>Its roles, tokens and access keys end at once. ACLs that you made for its principal stay.</p>
              </ConfirmByName>
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

interface DialogProps {
  readonly user: UserView
  readonly isSelf: boolean
  onSaved(): void
  onClose(): void
}

function ChangeLink({ user: { id, name, kafka_link: isLinked }, isSelf, onSaved, onClose }: DialogProps) {
  const verb = isLinked ? 'Unlink' : 'Link'
  const save = async () => {
    await api(isLinked ? 'DELETE' : 'PUT', path`/v3/users/${id}/kafka-link`)
    toast(`${verb}ed ${name}`)
    if (isSelf) await refreshSession()
    onSaved()
  }
  return (
    <FormDialog title={`${verb} the Kafka login ${name}`} submitLabel={verb} onSubmit={save} onClose={onClose}>
      <p>
        {isLinked
          ? `Kafka clients that log in as ${name} lose this user's queues, and the user loses the ACLs of User:${name}.`
          : `Kafka clients that log in as ${name} get this user's queues, and the user has the ACLs of User:${name}.`}
      </p>
    </FormDialog>
  )
}

function EditUser({ user, isSelf, onSaved, onClose }: DialogProps) {
  const [description, setDescription] = useState(user.description)
  const [enabled, setEnabled] = useState(user.enabled)
  const [password, setPassword] = useState('')
  const save = async () => {
    const body = { user: { description, enabled, password: password || undefined } }
    await api('PATCH', path`/v3/users/${user.id}`, { body })
    toast(`Saved ${user.name}`)
    if (isSelf && password !== '') await refreshSession()
    else onSaved()
  }
  return (
    <FormDialog title={`Edit ${user.name}`} submitLabel="Save" onSubmit={save} onClose={onClose}>
      <DescriptionField value={description} onChange={setDescription} />
      {user.identity_provider === undefined && canCreateCredentials() && (
        <PasswordField
          value={password}
          onChange={setPassword}
          hint="Leave it empty to keep the password. A new one logs the user out everywhere."
        />
      )}
      <Checkbox
        label="Enabled"
        hint="A disabled user cannot log in or use access keys."
        disabled={isSelf}
        value={enabled}
        onChange={setEnabled}
      />
    </FormDialog>
  )
}
