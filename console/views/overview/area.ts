// The home page.

import type { Area } from '../../core/area.ts'
import { Overview } from './overview.tsx'

export const overviewArea: Area = {
  routes: [
    { path: '/', view: Overview, needs: 'login', nav: { section: 'Home', label: 'Overview', icon: 'overview' } },
  ],
}
