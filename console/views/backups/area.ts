// The restore points in the bucket.

import type { Area } from '../../core/area.ts'
import { Backups } from './list.tsx'
import { PointPage } from './page.tsx'

const needs = 'cluster:admin'

export const backupsArea: Area = {
  routes: [
    { path: '/backups', view: Backups, needs, nav: { section: 'Cluster', label: 'Backups', icon: 'undo' } },
    { path: '/backups/:id', view: PointPage, needs },
  ],
}
