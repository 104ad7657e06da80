// All areas of the console, in the order of the sidebar.
//
// To add one, write a folder here whose area.ts exports an Area (core/area.ts), and add it below. A list view:
//
//   export function Things() {
//     const list = useList({ sort: 'name' })
//     const things = useResource(
//       (signal) => api<ThingPage>('GET', '/milena/v1/things', { query: list.query, signal }),
//       [list.key],
//       { pollMs: 5000 },
//     )
//     return (
//       <Page title="Things" actions={canInCluster('full') && <Button kind="primary" icon="plus">Create</Button>}>
//         <SearchBox label="Search things" value={list.search} onChange={list.setSearch} />
//         <Loaded resource={things}>
//           {({ items, total }) => (
//             <Table label="Things" rows={items} rowKey={(thing) => thing.name} list={list} total={total}
//               empty={<EmptyState icon="topic" title="No things yet">Say what the first step is.</EmptyState>}
//               columns={[{ title: 'Name', sort: 'name', cell: (thing) => <a href={…}>{thing.name}</a> }]} />
//           )}
//         </Loaded>
//       </Page>
//     )
//   }
//
// Views are made of the components in ui/, and of the text classes `mono`, `muted`, `strong`, `nowrap`, `truncate` and
// `visually-hidden`. What a user chose (tab, filter, page) belongs in the URL: see core/location.ts.

import type { Area } from '../core/area.ts'
import { auditArea } from './audit/area.ts'
import { backupsArea } from './backups/area.ts'
import { clusterArea } from './cluster/area.ts'
import { groupsArea } from './groups/area.ts'
import { instancesArea } from './instances/area.ts'
import { keysArea } from './keys/area.ts'
import { mirrorsArea } from './mirrors/area.ts'
import { overviewArea } from './overview/area.ts'
import { queuesArea } from './queues/area.ts'
import { schemasArea } from './schemas/area.ts'
import { securityArea } from './security/area.ts'
import { topicsArea } from './topics/area.ts'

export const AREAS: readonly Area[] = [
  // The home page.
  overviewArea,
  // Topics, groups and schemas.
  topicsArea,
  groupsArea,
  schemasArea,

  // What belongs to a project.
  queuesArea,
  instancesArea,

  // Cluster and security.
  clusterArea,
  backupsArea,
  mirrorsArea,
  securityArea,
  keysArea,
  auditArea,
]
