// The instances of the current project.

import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { formatBytes, NONE } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Badge } from '../../ui/display.tsx'
import { Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { CreateInstanceDialog } from './create-dialog.tsx'
import { bandwidthOf, capacityOf, instanceHref, listInstances } from './instance.ts'
import { StatusBadge } from './status.tsx'

const POLL_MS = 3000

const SORT_KEYS = {
  name: (instance: Instance) => instance.name.toLowerCase(),
  storage: (instance: Instance) => instance.used_storage_bytes,
}

const COLUMNS: readonly Column<Instance>[] = [
  {
    title: 'Name',
    sort: 'name',
    kind: 'fill',
    cell: (instance) => (
      <>
        <a href={instanceHref(instance)}>{instance.name}</a>{' '}
        <span class="muted">{instance.status_reason ?? instance.description}</span>
      </>
    ),
  },
  { title: 'Status', kind: 'narrow', cell: (instance) => <StatusBadge instance={instance} /> },
  {
    title: 'Security',
    kind: 'narrow',
    cell: ({ access_user: user, kafka_security_protocol: protocol }) =>
      user === '' ? <Badge tone="warning">No login</Badge> : <Badge>{protocol}</Badge>,
  },
  { title: 'Brokers', kind: 'number', cell: (instance) => instance.node_num },
  { title: 'Bandwidth', kind: 'number', cell: (instance) => `${formatBytes(bandwidthOf(instance))}/s` },
  {
    title: 'Storage',
    sort: 'storage',
    kind: 'number',
    cell: (instance) => `${formatBytes(instance.used_storage_bytes)} of ${formatBytes(capacityOf(instance))}`,
  },
  {
    title: 'Address',
    kind: 'narrow',
    cell: (instance) => <span class="mono">{instance.kafka_private_connect_address.split(',')[0] || NONE}</span>,
  },
]

export function InstanceList() {
  const list = useList({ sort: 'name' })
  const instances = useResource(listInstances, [], { pollMs: POLL_MS })
  const canCreate = canInProject('full')
  const create = canCreate && (
    <Button kind="primary" icon="plus" onClick={() => setQuery({ create: 1 })}>
      Create instance
    </Button>
  )
  const empty = (
    <EmptyState icon="instance" title="No instances yet" action={create}>
      An instance is a Kafka cluster for this project alone, with its own brokers, storage, users and bandwidth.
      {!canCreate && ' A user with the role full can create one.'}
    </EmptyState>
  )
  return (
    <Page
      title="Instances"
      description="Kafka clusters of this project alone."
      actions={instances.data?.length !== 0 && create}
    >
      <Loaded resource={instances}>
        {(all) => (
          <Table
            label="Instances"
            {...pageLocally(all, list, ({ name }) => name, SORT_KEYS)}
            rowKey={(instance) => instance.instance_id}
            columns={COLUMNS}
            empty={empty}
          />
        )}
      </Loaded>
      {canCreate && queryParam('create') !== '' && <CreateInstanceDialog onClose={() => setQuery({ create: null })} />}
    </Page>
  )
}
