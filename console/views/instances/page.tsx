// One instance: its status, its tabs, and its restart and deletion.

import { useEffect, useState } from 'preact/hooks'
import { api, inProject } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Page, Tabs } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { Connect } from './connect.tsx'
import { Groups } from './groups.tsx'
import { type InstanceProps, instanceHref, instanceUrl, isChanging, loadInstance } from './instance.ts'
import { Messages } from './messages.tsx'
import { StatusBadge } from './status.tsx'
import { Topics } from './topics.tsx'
import { Usage } from './usage.tsx'
import { Users } from './users.tsx'

const CRUMBS = [{ label: 'Instances', href: href('/instances') }]
const POLL_MS = { changing: 500, steady: 5000 }

export function InstancePage({ params }: ViewProps) {
  const { instance: idOrName = '', tab = '' } = params
  const [pollMs, setPollMs] = useState(POLL_MS.steady)
  const resource = useResource((signal) => loadInstance(idOrName, signal), [idOrName], { pollMs })
  const [dialog, setDialog] = useState<'restart' | 'delete' | null>(null)
  const instance = resource.data
  useEffect(() => setPollMs(instance && isChanging(instance) ? POLL_MS.changing : POLL_MS.steady), [instance])

  const close = () => setDialog(null)
  const actions = instance && canInProject('full') && (
    <>
      {instance.status !== 'CREATEFAILED' && (
        <Button icon="refresh" disabled={isChanging(instance)} onClick={() => setDialog('restart')}>
          Restart
        </Button>
      )}
      <Button icon="trash" onClick={() => setDialog('delete')}>
        Delete
      </Button>
    </>
  )
  return (
    <Page
      title={instance?.name ?? 'Instance'}
      crumbs={CRUMBS}
      description={instance?.description}
      badges={instance && <StatusBadge instance={instance} />}
      actions={actions}
    >
      <Loaded resource={resource}>{(loaded) => <Content instance={loaded} current={tab || 'connect'} />}</Loaded>
      {instance && dialog === 'restart' && (
        <RestartDialog instance={instance} onBegun={resource.reload} onClose={close} />
      )}
      {instance && dialog === 'delete' && <DeleteDialog instance={instance} onClose={close} />}
    </Page>
  )
}

function Content({ instance, current }: InstanceProps & { current: string }) {
  const { status, status_reason: reason } = instance
  if (status === 'CREATING') return <EmptyState icon="clock" title="The brokers are starting" />
  if (status === 'DELETING') return <EmptyState icon="trash" title="The instance is being deleted" />
  if (status === 'CREATEFAILED') {
    return (
      <Notice tone="danger" title="The instance could not be created">
        <p>{reason}</p>
        <p>It counts towards the project's quota until it is deleted.</p>
      </Notice>
    )
  }
  const hasLogins = instance.access_user !== ''
  const canRead = canInProject('user')
  const tab = (name: string, label: string) => ({
    label,
    href: instanceHref(instance, name),
    isCurrent: name === current,
  })
  const content = () => {
    if (current === 'connect') return <Connect instance={instance} />
    if (current === 'usage') return <Usage instance={instance} />
    if (current === 'topics') return <Topics instance={instance} />
    if (current === 'messages' && canRead) return <Messages instance={instance} />
    if (current === 'groups') return <Groups instance={instance} />
    if (current === 'users' && hasLogins) return <Users instance={instance} />
    return <EmptyState icon="search" title="No such tab" />
  }
  return (
    <>
      {status === 'ERROR' && (
        <Notice tone="danger" title="A broker is down">
          {reason}
        </Notice>
      )}
      <Tabs
        label="Views of the instance"
        tabs={[
          tab('connect', 'Connect'),
          tab('usage', 'Usage'),
          tab('topics', 'Topics'),
          canRead && tab('messages', 'Messages'),
          tab('groups', 'Groups'),
          hasLogins && tab('users', 'Users'),
        ]}
      />
      {content()}
    </>
  )
}

function RestartDialog({ instance, onBegun, onClose }: InstanceProps & { onBegun(): void; onClose(): void }) {
  const restart = async () => {
    const body = { action: 'restart', instances: [instance.instance_id] }
    type Results = { results: { result: string; reason?: string }[] }
    const [outcome] = (await api<Results>('POST', inProject('/instances/action'), { body })).results
    if (outcome?.result !== 'success') throw new Error(outcome?.reason ?? 'The restart was refused.')
    toast(`Restarting the instance ${instance.name}`)
    onBegun()
  }
  return (
    <FormDialog title={`Restart ${instance.name}`} submitLabel="Restart" onSubmit={restart} onClose={onClose}>
      <p>
        {instance.node_num === 1
          ? 'The instance has one broker, so clients cannot use it until that is back.'
          : 'The brokers restart one after the other. A partition with one replica is offline meanwhile.'}
      </p>
    </FormDialog>
  )
}

function DeleteDialog({ instance, onClose }: InstanceProps & { onClose(): void }) {
  const remove = async () => {
    await api('DELETE', instanceUrl(instance))
    toast(`Deleting the instance ${instance.name}`)
    navigate(href('/instances'))
  }
  return (
    <ConfirmByName
      title="Delete the instance"
      name={instance.name}
      confirmLabel="Delete"
      onConfirm={remove}
      onClose={onClose}
    >
      <p>Its brokers stop, and all its topics, records and users are lost.</p>
    </ConfirmByName>
  )
}
