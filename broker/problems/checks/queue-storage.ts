// The groups and queues that fill their project's storage quota.

import { check } from '../condition.ts'

export const queueStorage = check({
  what: "the queues' storage",
  conditions: {
    queue_storage_held: {
      severity: 'warning',
      title: 'Messages fill the storage quota of a project',
      meaning:
        "Three quarters of the project's quota are used. Once it is full, this is critical, and sends are refused. " +
        'A group is named for the messages or dead letters from its oldest unfinished one on, and a queue for ' +
        'those that are delayed, finished, or without a group.',
      remedy:
        'Start workers, resume the group, handle its dead letters, or delete it if it is no longer used. Otherwise ' +
        'purge the queue, shorten its retention, or raise `milena.queues.max.bytes.per.project`.',
      manual: 'reference/queues.md#expiry',
      unit: 'message',
    },
  },
  start:
    ({ problems }) =>
    async () => {
      const holders = (await problems.ofService.storageHolders?.()) ?? []
      return holders.map(({ isFull, ...holder }) => ({
        name: 'queue_storage_held',
        severity: isFull ? 'critical' : 'warning',
        ...holder,
      }))
    },
})
