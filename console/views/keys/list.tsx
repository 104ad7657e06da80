// The keys of the current project, with the instances that they encrypt.

import { useState } from 'preact/hooks'
import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { formatTime } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { SearchBox } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { instanceHref, listInstances } from '../instances/instance.ts'
import { DeleteDialog, DisableDialog, KeyForm } from './dialogs.tsx'
import { callKms, isDefault, KEY_STATE, type Key, listKeys } from './key.ts'

type OpenDialog = { readonly kind: 'create' } | { readonly kind: 'edit' | 'disable' | 'delete'; readonly key: Key }

const SORT_KEYS = { alias: (key: Key) => key.key_alias.toLowerCase(), created: (key: Key) => Number(key.creation_date) }

/** An instance under the default key names none. */
const encrypts = (key: Key, { disk_encrypted: isEncrypted, disk_encrypted_key: keyId }: Instance): boolean =>
  isEncrypted && (keyId === key.key_id || (keyId === '' && isDefault(key)))

function stateCell({ key_state: state, scheduled_deletion_date: date }: Key) {
  if (state === KEY_STATE.enabled)
    return (
      <Badge dot tone="success">
        Enabled
      </Badge>
    )
  if (state === KEY_STATE.disabled) return <Badge dot>Disabled</Badge>
  return (
    <Badge dot tone="danger">
      To be deleted on {formatTime(date).split(' ')[0]}
    </Badge>
  )
}

const aliasCell = (key: Key) => (
  <>
    <span class="strong">{key.key_alias}</span> {isDefault(key) && <Badge>Default</Badge>}
    {key.key_description !== '' && <div class="muted">{key.key_description}</div>}
  </>
)

export function KeyList() {
  const list = useList({ sort: 'alias' })
  const resource = useResource((signal) => Promise.all([listKeys(signal), listInstances(signal)]), [])
  const [dialog, setDialog] = useState<OpenDialog | null>(null)
  const canChange = canInProject('full')
  const usersOf = (key: Key) => resource.data?.[1].filter((instance) => encrypts(key, instance)) ?? []

  const usersCell = (key: Key) =>
    usersOf(key).length === 0 ? (
      <span class="muted">no instance</span>
    ) : (
      <Row>
        {usersOf(key).map((instance) => (
          <a key={instance.instance_id} href={instanceHref(instance)}>
            {instance.name}
          </a>
        ))}
      </Row>
    )
  const menu = (key: Key) => {
    const { key_alias: alias, key_state: state } = key
    const call = (action: string, done: string) => async () => {
      await callKms(action, { key_id: key.key_id })
      toast(done)
      resource.reload()
    }
    const open = (kind: 'edit' | 'disable' | 'delete') => () => setDialog({ kind, key })
    const cancel = call('cancel-key-deletion', `The key ${alias} stays, and is disabled`)
    const isPending = state === KEY_STATE.pendingDeletion
    return (
      <Menu
        label={`Actions for ${alias}`}
        items={[
          !isPending && { label: 'Edit', icon: 'edit', onSelect: open('edit') },
          state === KEY_STATE.enabled && { label: 'Disable', icon: 'pause', onSelect: open('disable') },
          state === KEY_STATE.disabled && {
            label: 'Enable',
            icon: 'play',
            onSelect: call('enable-key', `Enabled the key ${alias}`),
          },
          isPending && { label: 'Cancel the deletion', icon: 'undo', onSelect: cancel },
          !isPending &&
            usersOf(key).length === 0 && { label: 'Delete', icon: 'trash', danger: true, onSelect: open('delete') },
        ]}
      />
    )
  }
  const create = canChange && (
    <Button kind="primary" icon="plus" onClick={() => setDialog({ kind: 'create' })}>
      Create key
    </Button>
  )
  const common = { onChange: resource.reload, onClose: () => setDialog(null) }
  return (
    <Page
      title="Encryption keys"
      description="The keys with which this project encrypts instances on disk."
      actions={create}
    >
      <Toolbar>
        <SearchBox label="Search keys" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={resource}>
        {([keys]) => (
          <Table<Key>
            label="Encryption keys"
            {...pageLocally(keys, list, (key) => `${key.key_alias} ${key.key_id}`, SORT_KEYS)}
            rowKey={(key) => key.key_id}
            empty={
              <EmptyState icon="lock" title="No keys yet">
                An encrypted instance uses the project's default key, unless its order names another. Only a key that
                you create can be disabled.
              </EmptyState>
            }
            columns={[
              { title: 'Alias', sort: 'alias', cell: aliasCell },
              { title: 'State', kind: 'narrow', cell: stateCell },
              { title: 'Encrypts', cell: usersCell },
              { title: 'Id', kind: 'narrow', cell: (key) => <span class="mono muted">{key.key_id}</span> },
              { title: 'Created', sort: 'created', kind: 'narrow', cell: (key) => <Time value={key.creation_date} /> },
              canChange && { title: 'Actions', kind: 'actions', cell: (key) => !isDefault(key) && menu(key) },
            ]}
          />
        )}
      </Loaded>
      {dialog?.kind === 'create' && <KeyForm {...common} />}
      {dialog?.kind === 'edit' && <KeyForm {...common} edited={dialog.key} />}
      {dialog?.kind === 'disable' && (
        <DisableDialog {...common} target={dialog.key} users={usersOf(dialog.key).map(({ name }) => name)} />
      )}
      {dialog?.kind === 'delete' && <DeleteDialog {...common} target={dialog.key} />}
    </Page>
  )
}
