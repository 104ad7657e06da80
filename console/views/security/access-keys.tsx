// Access keys: every user's own page, and the same card on a user's page for administrators.

import { useState } from 'preact/hooks'
import type { KeyView, NewKey } from '../../../service/api/keystone/access-keys.ts'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { canCreateCredentials, currentSession, type Named } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, Dialog, FormDialog } from '../../ui/dialog.tsx'
import { CodeBlock, Time } from '../../ui/display.tsx'
import { Card, Page, Stack } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { DescriptionField, EnabledBadge } from './identity.tsx'

const KEYS = '/v3.0/OS-CREDENTIAL/credentials'

export const OwnAccessKeys = () => (
  <Page title="Access keys" description="Programs sign their REST requests with a key, and then have your roles.">
    {canCreateCredentials() ? (
      <AccessKeysCard user={currentSession().user} />
    ) : (
      <Notice>
        Users of single sign-on have no access keys. An administrator can create a local user for a program.
      </Notice>
    )}
  </Page>
)

export function AccessKeysCard({ user }: { user: Named }) {
  const keys = useResource(
    (signal) => api<{ credentials: KeyView[] }>('GET', KEYS, { query: { user_id: user.id }, signal }),
    [user.id],
  )
  /** Not null while the form for a new key is open. */
  const [description, setDescription] = useState<string | null>(null)
  const [created, setCreated] = useState<NewKey | null>(null)
  const [deleted, setDeleted] = useState<string | null>(null)
  const create = async () => {
    const body = { credential: { user_id: user.id, description } }
    setCreated((await api<{ credential: NewKey }>('POST', KEYS, { body })).credential)
    keys.reload()
  }
  const toggle = async ({ access, status }: KeyView) => {
    const body = { credential: { status: status === 'active' ? 'inactive' : 'active' } }
    await api('PUT', KEYS + path`/${access}`, { body })
    keys.reload()
  }
  const remove = async (access: string) => {
    await api('DELETE', KEYS + path`/${access}`)
    toast('Deleted the access key')
    keys.reload()
  }
  const menu = (key: KeyView) => (
    <Menu
      label={`Actions for ${key.access}`}
      items={[
        key.status === 'active'
          ? { label: 'Disable', icon: 'pause', onSelect: () => toggle(key) }
          : { label: 'Enable', icon: 'play', onSelect: () => toggle(key) },
        { label: 'Delete', icon: 'trash', danger: true, onSelect: () => setDeleted(key.access) },
      ]}
    />
  )
  const add = canCreateCredentials() && (
    <Button small icon="plus" onClick={() => setDescription('')}>
      Create access key
    </Button>
  )
  return (
    <Card title={`Access keys of ${user.name}`} flush actions={add}>
      <Loaded resource={keys}>
        {({ credentials }) => (
          <Table
            label="Access keys"
            rows={credentials.toSorted((a, b) => b.create_time.localeCompare(a.create_time))}
            rowKey={({ access }) => access}
            empty={
              <EmptyState icon="key" title="No access keys">
                {canCreateCredentials()
                  ? 'Create one for each program, so that each can be revoked alone.'
                  : 'Log in as a local user to create one.'}
              </EmptyState>
            }
            columns={[
              { title: 'Access key', cell: ({ access }) => <span class="mono nowrap">{access}</span> },
              { title: 'Description', kind: 'fill', cell: (key) => key.description },
              { title: 'Created', kind: 'narrow', cell: (key) => <Time value={key.create_time} /> },
              { title: 'State', kind: 'narrow', cell: ({ status }) => <EnabledBadge enabled={status === 'active'} /> },
              { title: 'Actions', kind: 'actions', cell: menu },
            ]}
          />
        )}
      </Loaded>
      {description !== null && (
        <FormDialog
          title="Create an access key"
          submitLabel="Create"
          onSubmit={create}
          onClose={() => setDescription(null)}
        >
          <DescriptionField value={description} onChange={setDescription} />
        </FormDialog>
      )}
      {created && description === null && <Secret {...created} onClose={() => setCreated(null)} />}
      {deleted && (
        <ConfirmByName
          title="Delete the access key"
          name={deleted}
          confirmLabel="Delete access key"
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(null)}
        >
          <p>Programs that use it are refused from now on. Disabling it has the same effect, and can be undone.</p>
        </ConfirmByName>
      )}
    </Card>
  )
}

function Secret({ access, secret, onClose }: NewKey & { onClose(): void }) {
  const done = (
    <Button kind="primary" onClick={onClose}>
      I have saved it
    </Button>
  )
  return (
    <Dialog title="The new access key" footer={done} onClose={onClose}>
      <Notice tone="warning">Save the secret key now. It is not shown again.</Notice>
      <Stack tight>
        <span class="strong">Access key</span>
        <CodeBlock text={access} label="the access key" />
      </Stack>
      <Stack tight>
        <span class="strong">Secret key</span>
        <CodeBlock text={secret} label="the secret key" />
      </Stack>
    </Dialog>
  )
}
