// A node that has started alone waits for the confirmation of its metadata (assembly/lone-start.ts).

import { type Condition, check, nodeSubject } from '../condition.ts'

const WAIT = {
  remedy:
    'Start the other nodes. If they are gone for good, check the topics, users and ACLs, and run ' +
    '`milena metadata confirm` as a super user.',
  manual: 'guides/restart.md#a-node-that-starts-alone',
}

/** It fails /readyz, so brokers.ts finds it. */
export const REFUSES_CLIENTS: Condition = {
  ...WAIT,
  severity: 'critical',
  title: 'A node has started alone, and refuses clients',
  meaning:
    'The other nodes may have newer ACLs and settings, so this node admits only super users and deletes nothing.',
}

export const loneStart = check({
  what: 'the confirmation of the metadata',
  conditions: {
    lone_node_holds_deletions: {
      ...WAIT,
      severity: 'warning',
      title: 'The cluster has started without some of its nodes',
      meaning:
        'The absent nodes may have newer ACLs and settings, so retention and compaction are paused, and disks can ' +
        'fill.',
      afterMs: 30_000,
    },
  },
  start: ({ config, nodeId }) =>
    function* () {
      if (!config.confirmation.awaitsNodes || !config.admitsClients) return
      yield { name: 'lone_node_holds_deletions', subject: nodeSubject(nodeId) }
    },
})
