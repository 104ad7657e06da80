// The cases of rule.ts for a cluster without etcd: the node is its only controller, or follows other nodes.

import { markerRefusal } from '../marker.ts'
import { supersededReason } from '../startup-check.ts'
import type { Case } from './case.ts'
import type { Controllers, OwnLog } from './facts.ts'

export const OWN_LOG_CASES = [
  {
    name: 'superseded log',
    action: 'refuse',
    when: 'A broker has shown that the metadata log was replaced or rolled back.',
    applies: (_, log) => log.isSuperseded,
    explain: ({ directories }) => ({ path: directories.logPath, message: supersededReason('a broker') }),
  },
  { name: 'no log', action: 'create', when: 'There is no metadata log yet.', applies: (_, log) => !log.exists },
  { name: 'own log', action: 'join', when: 'There is one.', applies: () => true },
] as const satisfies readonly Case<OwnLog>[]

export const CONTROLLERS_CASES = [
  {
    // Only the response tells these controllers from voters, to which the metadata may have moved.
    name: 'member of etcd with controllers',
    action: 'refuse',
    when: 'The directories have had their metadata in a separate etcd.',
    applies: ({ directories }) => directories.markers.etcd !== undefined,
    explain: ({ directories }) => ({ path: directories.markers.etcd!, message: markerRefusal('etcd') }),
  },
  {
    name: 'unwanted controllers',
    action: 'refuse',
    when: "`milena.cluster.id` is not the id of the controllers' cluster.",
    applies: ({ settings }, { clusterId }) => (settings.clusterId ?? clusterId) !== clusterId,
    explain: ({ settings }, { clusterId }) => ({
      message:
        `the controllers are those of cluster ${clusterId}, ` +
        `but CLUSTER_ID or milena.cluster.id is ${settings.clusterId}: correct or unset it`,
    }),
  },
  {
    name: 'other controllers',
    action: 'refuse',
    when: 'The directories belong to another cluster.',
    applies: (_, { opened, clusterId }) => opened !== null && opened.clusterId !== clusterId,
    // The advice depends on whether the node has followed these controllers before, which the backend finds out.
    explain: (_, { opened, clusterId }) => ({
      path: opened!.path,
      message: `belongs to cluster ${opened!.clusterId}, but the controllers are those of cluster ${clusterId}`,
    }),
  },
  { name: 'own controllers', action: 'join', when: 'They are new, or belong to this cluster.', applies: () => true },
] as const satisfies readonly Case<Controllers>[]
