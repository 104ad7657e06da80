// The cases of rule.ts in which a node refuses by its settings and its directories alone.

import { MARKER_KINDS, markerRefusal } from '../marker.ts'
import type { Case } from './case.ts'
import type { NodeFacts } from './facts.ts'

export const MOVE_TO_VOTERS =
  'stop all nodes, and run milena cluster move-from-kraft with these same settings on each, ' +
  'as docs/guides/migrate.md says'

/** Whether a node that is only a broker has served with voters. A further core leaves that check to its node. */
export function hasFollowedVoters({ settings: { role, voterIds }, directories: { markers } }: NodeFacts): boolean {
  return markers[role.isFurtherCore && voterIds.length > 1 ? 'etcd' : 'voters'] !== undefined
}

const markerOf = ({ directories }: NodeFacts) => MARKER_KINDS.find((kind) => directories.markers[kind] !== undefined)

export const NODE_CASES = [
  {
    name: 'settings for ZooKeeper',
    action: 'refuse',
    when: 'The directories are empty, and the settings describe several brokers with ZooKeeper.',
    applies: ({ settings, directories }) => settings.zooKeeperError !== null && !directories.isFormatted,
    explain: ({ settings }) => ({ message: settings.zooKeeperError! }),
  },
  {
    name: 'metadata in ZooKeeper',
    action: 'refuse',
    when: 'The directories are those of a Kafka broker whose metadata is still in ZooKeeper.',
    applies: ({ directories }) => directories.unmigrated !== null,
    explain: ({ directories: { unmigrated } }) => ({ path: unmigrated!.path, message: unmigrated!.reason }),
  },
  {
    // The move finds the newest of Kafka's logs, and keeps Kafka from going on with any of them.
    name: 'shared log',
    action: 'refuse',
    when: 'A controller has the metadata log of a Kafka cluster with several nodes, which has not been moved.',
    applies: ({ settings, directories }) =>
      (settings.role.isVoter || settings.role.home === 'own log') && directories.hasSharedLog,
    explain: ({ directories }) => ({
      path: directories.logPath,
      message: `has the metadata of a Kafka cluster, which must move first: ${MOVE_TO_VOTERS}`,
    }),
  },
  {
    name: 'member alone',
    action: 'refuse',
    when: 'The node would be the only controller, but its directories have had their metadata elsewhere.',
    applies: (node) => node.settings.role.home === 'own log' && markerOf(node) !== undefined,
    explain: (node) => ({ path: node.directories.markers[markerOf(node)!]!, message: markerRefusal(markerOf(node)!) }),
  },
] as const satisfies readonly Case<null>[]
