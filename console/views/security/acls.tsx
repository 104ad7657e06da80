// Lists and deletes ACLs.

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import type { Query } from '../../core/http.ts'
import { type List, useList } from '../../core/list.ts'
import { href, queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { SearchBox, SelectField } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { FoldedList, type Folding } from '../topics/queue-resources.tsx'
import {
  ACLS,
  type Acl,
  AclSentence,
  AclTabs,
  NoAuthorizer,
  PermissionBadge,
  RESOURCE_TYPES,
  ResourcePattern,
  useAuthorizer,
} from './acl.tsx'
import { AclForm } from './acl-form.tsx'

export const ACLS_DESCRIPTION = (
  <>
    What each principal may do with topics, groups and the cluster. Access to a queue is set by the policies on{' '}
    <a href={href('/queues')}>its own page</a>.
  </>
)

export function Acls() {
  const authorizer = useAuthorizer()
  const [isCreating, setCreating] = useState(false)
  const [createdCount, setCreatedCount] = useState(0)
  const create = (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      Create ACLs
    </Button>
  )
  return (
    <Page title="ACLs" description={ACLS_DESCRIPTION} actions={authorizer.data?.authorizer_enabled && create}>
      <AclTabs current="list" />
      <Loaded resource={authorizer}>
        {({ authorizer_enabled, principal }) =>
          authorizer_enabled ? <AclList createdCount={createdCount} /> : <NoAuthorizer principal={principal} />
        }
      </Loaded>
      {isCreating && <AclForm onCreated={() => setCreatedCount(createdCount + 1)} onClose={() => setCreating(false)} />}
    </Page>
  )
}

function AclList({ createdCount }: { createdCount: number }) {
  const list = useList({ sort: 'principal' })
  const filter = { resource_type: queryParam('resource_type'), permission: queryParam('permission') }
  const empty =
    filter.resource_type || filter.permission ? (
      <EmptyState icon="filter" title="No ACL matches these filters" />
    ) : (
      <EmptyState icon="shield" title="No ACLs yet">
        Without ACLs only super users have access, unless <span class="mono">allow.everyone.if.no.acl.found</span> is
        true. Begin by allowing an application to write or read its topic.
      </EmptyState>
    )
  return (
    <>
      <Toolbar>
        <SearchBox label="Search principals and resources" value={list.search} onChange={list.setSearch} />
        <SelectField
          label="Filter by resource type"
          hideLabel
          options={[{ value: '', label: 'All resource types' }, ...RESOURCE_TYPES]}
          value={filter.resource_type}
          onChange={(resource_type) => list.setFilter({ resource_type })}
        />
        <SelectField
          label="Filter by permission"
          hideLabel
          options={[{ value: '', label: 'Allow and deny' }, 'allow', 'deny']}
          value={filter.permission}
          onChange={(permission) => list.setFilter({ permission })}
        />
      </Toolbar>
      <AclTable {...{ list, filter, empty }} version={createdCount} />
    </>
  )
}

function QueueAcls(props: Omit<AclTableProps, 'list'>) {
  return <AclTable {...props} list={useList({ sort: 'principal', prefix: `${props.queueId}-` })} />
}

interface AclTableProps {
  list: List
  filter: Query
  /** A change loads the list again. */
  version: number
  empty?: ComponentChildren
  /** Without it, the ACLs of each queue are folded into a row. */
  queueId?: string
}

function AclTable({ list, filter, version, empty, queueId }: AclTableProps) {
  const query = { ...list.query, ...filter, queue_id: queueId, fold_queues: queueId === undefined }
  const page = useResource(
    (signal) => api<Folding & { acls: Acl[] }>('GET', ACLS, { query, signal }),
    [JSON.stringify(query), version],
  )
  const [deleted, setDeleted] = useState<Acl | null>(null)
  const remove = async (acl: Acl) => {
    await api('DELETE', ACLS, { query: acl })
    toast('Deleted the ACL')
    page.reload()
  }
  const deleteButton = (acl: Acl) => {
    const label = `Delete ${acl.permission} ${acl.principal} ${acl.operation} ${acl.resource_name}`
    return <Button kind="ghost" small icon="trash" label={label} onClick={() => setDeleted(acl)} />
  }
  const ofQueue = (id: string) => (
    <QueueAcls queueId={id} filter={{ ...filter, search: list.search }} version={version} />
  )
  return (
    <>
      <Loaded resource={page}>
        {(loaded) => (
          <FoldedList page={loaded} noun="ACLs" ofQueue={ofQueue}>
            <Table
              label={queueId === undefined ? 'ACLs' : 'ACLs of the queue'}
              rows={loaded.acls}
              rowKey={(acl) => JSON.stringify(acl)}
              list={list}
              total={loaded.total}
              empty={empty}
              columns={[
                { title: 'Principal', sort: 'principal', cell: (acl) => <span class="mono">{acl.principal}</span> },
                {
                  title: 'Permission',
                  sort: 'permission',
                  cell: (acl) => <PermissionBadge permission={acl.permission} />,
                },
                { title: 'Operation', sort: 'operation', cell: (acl) => acl.operation },
                {
                  title: 'Resource',
                  sort: 'resource_name',
                  cell: (acl) => <ResourcePattern acl={acl} labels={loaded.queue_labels} />,
                },
                { title: 'Host', cell: ({ host }) => (host === '*' ? <span class="muted">any</span> : host) },
                { title: 'Actions', kind: 'actions', cell: deleteButton },
              ]}
            />
          </FoldedList>
        )}
      </Loaded>
      {deleted && (
        <ConfirmByName
          title="Delete the ACL"
          name={deleted.principal}
          confirmLabel="Delete ACL"
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(null)}
        >
          <AclSentence acl={deleted} />
          <p class="muted">
            This applies at once. An ACL that follows from a queue's policies or a role is created again.
          </p>
        </ConfirmByName>
      )}
    </>
  )
}
