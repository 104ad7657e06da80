// Brokers, clients and reassignments.

import type { Area } from '../../core/area.ts'
import { BrokerPage } from './broker.tsx'
import { Brokers } from './brokers.tsx'
import { Clients } from './clients.tsx'
import { PlanPage } from './plan.tsx'
import { Reassignments } from './reassignments.tsx'

const section = 'Cluster'

export const clusterArea: Area = {
  routes: [
    { path: '/brokers', view: Brokers, needs: 'cluster:read-only', nav: { section, label: 'Brokers', icon: 'broker' } },
    { path: '/brokers/:id', view: BrokerPage, needs: 'cluster:read-only' },
    { path: '/clients', view: Clients, needs: 'cluster:read-only', nav: { section, label: 'Clients', icon: 'plug' } },
    {
      path: '/reassignments',
      view: Reassignments,
      needs: 'cluster:admin',
      nav: { section, label: 'Reassignments', icon: 'move' },
    },
    { path: '/reassignments/rebalance', view: PlanPage, needs: 'cluster:admin' },
    { path: '/reassignments/drain/:id', view: PlanPage, needs: 'cluster:admin' },
  ],
}
