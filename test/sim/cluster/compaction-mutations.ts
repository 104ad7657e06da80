// The rules that keep the replicas of a compacted log alike, as rows of mutations.ts.

import type { Mutation } from './mutations.ts'

const rows = { workloads: ['compacted'], faults: ['absence'] }

export const COMPACTION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'a replica that may have missed tombstones copies the log anew': {
    file: 'broker/replication/gap-guard.ts',
    original: "isIntact ? 'append' : 'copy anew'",
    broken: "'append'",
    ...rows,
  },
  'a replica remembers how far it has removed tombstones': {
    file: 'storage/cleaner/segment-swap.ts',
    original: 'log.purgedOffset = Math.max(log.purgedOffset, purgedOffset)',
    broken: '',
    ...rows,
  },
  'tombstones are kept while a replica is behind': {
    file: 'storage/log/log.ts',
    original: 'this.#state.listener.mayPurge?.() ?? true',
    broken: 'true',
    ...rows,
  },
}
