// The groups of an instance: their list, or the one that the URL's parameter `group` names.

import type { GroupSummary } from '../../../service/api/dms/instances/kafka/group-views.ts'
import { api } from '../../core/api.ts'
import { useList } from '../../core/list.ts'
import { queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { SearchBox } from '../../ui/fields.tsx'
import { Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { StateBadge } from '../groups/list.tsx'
import { formatLag, InstanceGroup } from './group.tsx'
import { type InstanceProps, instanceHref, instanceUrl } from './instance.ts'

const POLL_MS = 5000

export function Groups({ instance }: InstanceProps) {
  const id = queryParam('group')
  return id === '' ? <GroupList instance={instance} /> : <InstanceGroup key={id} instance={instance} id={id} />
}

function GroupList({ instance }: InstanceProps) {
  const list = useList()
  const query = { group: list.search, offset: list.offset, limit: list.limit }
  type Page = { total: number; groups: GroupSummary[] }
  const load = (signal: AbortSignal) => api<Page>('GET', instanceUrl(instance, '/groups'), { query, signal })
  const page = useResource(load, [instance.instance_id, instance.status, list.key], { pollMs: POLL_MS })
  const link = ({ group_id: group }: GroupSummary) => <a href={instanceHref(instance, 'groups', { group })}>{group}</a>
  return (
    <>
      <Toolbar>
        <SearchBox label="Search groups" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={page}>
        {({ groups, total }) => (
          <Table<GroupSummary>
            label="Groups"
            {...{ list, total }}
            rows={groups}
            rowKey={(group) => group.group_id}
            empty={
              <EmptyState icon="group" title="No groups yet">
                A group appears when a consumer with a group.id subscribes to a topic.
              </EmptyState>
            }
            columns={[
              { title: 'Group', cell: link },
              { title: 'Type', cell: (group) => group.group_type },
              { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
              groups.some((group) => group.group_desc !== '') && {
                title: 'Description',
                cell: (group) => group.group_desc,
              },
              { title: 'Lag', kind: 'number', cell: formatLag },
            ]}
          />
        )}
      </Loaded>
    </>
  )
}
