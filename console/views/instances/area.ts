// Dedicated Kafka instances: their creation, connection details, usage, topics, messages, groups and users.

import type { Area } from '../../core/area.ts'
import { instanceHref, listInstances } from './instance.ts'
import { InstanceList } from './list.tsx'
import { InstancePage } from './page.tsx'

const MAX_JUMP_RESULTS = 5

export const instancesArea: Area = {
  routes: [
    {
      path: '/instances',
      view: InstanceList,
      needs: 'project:read-only',
      nav: { section: 'Messaging', label: 'Instances', icon: 'instance' },
    },
    { path: '/instances/:instance/:tab?', view: InstancePage, needs: 'project:read-only' },
  ],
  jump: [
    {
      kind: 'Instance',
      icon: 'instance',
      needs: 'project:read-only',
      find: async (text, signal) =>
        (await listInstances(signal))
          .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
          .slice(0, MAX_JUMP_RESULTS)
          .map((instance) => ({ label: instance.name, href: instanceHref(instance) })),
    },
  ],
}
