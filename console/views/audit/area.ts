// The audit trail.

import type { Area } from '../../core/area.ts'
import { Trail } from './trail.tsx'

export const auditArea: Area = {
  routes: [
    {
      path: '/audit',
      view: Trail,
      needs: 'cluster:admin',
      nav: { section: 'Security', label: 'Audit trail', icon: 'audit' },
    },
  ],
}
