// The keys with which a project encrypts its instances.

import type { Area } from '../../core/area.ts'
import { KeyList } from './list.tsx'

export const keysArea: Area = {
  routes: [
    {
      path: '/keys',
      view: KeyList,
      needs: 'project:read-only',
      nav: { section: 'Security', label: 'Encryption keys', icon: 'lock' },
    },
  ],
}
