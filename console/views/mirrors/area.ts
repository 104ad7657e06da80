// Mirrors of other clusters.

import type { Area } from '../../core/area.ts'
import { Mirrors } from './list.tsx'
import { MirrorPage } from './page.tsx'

const needs = 'cluster:admin'

export const mirrorsArea: Area = {
  routes: [
    { path: '/mirrors', view: Mirrors, needs, nav: { section: 'Cluster', label: 'Mirrors', icon: 'copy' } },
    { path: '/mirrors/:name', view: MirrorPage, needs },
  ],
}
