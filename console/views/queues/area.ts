// Queues: their messages, jobs, groups and settings.

import type { Area } from '../../core/area.ts'
import { listQueues, queueHref } from './queue.ts'
import { QueueList } from './queue-list.tsx'
import { QueuePage } from './queue-page.tsx'

const MAX_JUMP_RESULTS = 5

export const queuesArea: Area = {
  routes: [
    {
      path: '/queues',
      view: QueueList,
      needs: 'project:read-only',
      nav: { section: 'Messaging', label: 'Queues', icon: 'queue' },
    },
    { path: '/queues/:queue/:tab?', view: QueuePage, needs: 'project:read-only' },
  ],
  jump: [
    {
      kind: 'Queue',
      icon: 'queue',
      needs: 'project:read-only',
      find: async (text, signal) =>
        (await listQueues({}, signal))
          .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
          .slice(0, MAX_JUMP_RESULTS)
          .map((queue) => ({ label: queue.name, href: queueHref(queue) })),
    },
  ],
}
