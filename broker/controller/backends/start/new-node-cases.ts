// The cases of rule.ts that keep a new directory from beginning a cluster of its own when it was meant for a cluster
// with other nodes. Clients that know all the addresses would scatter a topic over those clusters without any error.
//
// A node that has data is only warned: it is a cluster of its own already, and no setting can merge it with another.

import { SERVERS, VOTERS } from '../../../config/controllers.ts'
import { printable } from '../../../config/properties.ts'
import type { Case } from './case.ts'
import type { NamedController, NodeFacts } from './facts.ts'

const TO_JOIN =
  `For several controllers, name them all in ${SERVERS}, and set ` +
  'process.roles=broker,controller; to join them as a broker, set process.roles=broker'

const isNew = ({ directories }: NodeFacts): boolean => !directories.wasUsed && !directories.isRecovering

const wouldBeginAlone = (node: NodeFacts): boolean =>
  node.settings.role.home === 'own log' && isNew(node) && !node.settings.isRehearsal

const unreadableOf = ({ settings }: NodeFacts) => settings.controllers.find(({ is }) => is === 'unreadable')

const otherOf = ({ settings }: NodeFacts) =>
  settings.controllers.find(({ is }) => is === 'another node' || is === 'unknown host')

function describe({ property, entry, is }: NamedController): string {
  if (is === 'unreadable')
    return `${property}: '${printable(entry)}' is not ${property === VOTERS ? 'ID@' : ''}HOST:PORT`
  const why = is === 'unknown host' ? 'whose host cannot be resolved' : "which is none of this node's listeners"
  return `${property} names ${entry}, ${why}`
}

/** Without either list of voters, Kafka's tool formats a controller only if it is given --no-initial-controllers. */
function hasNoInitialControllers({ settings: { controllers }, directories: { format } }: NodeFacts): boolean {
  if (format === null || format.voterIds.length > 0) return false
  const names = (name: string) => controllers.some(({ property }) => property === name)
  return !names(VOTERS) && (format.isDynamic || names(SERVERS))
}

const hasOtherInitialControllers = ({ settings, directories }: NodeFacts): boolean =>
  (directories.format?.voterIds ?? []).some((id) => id !== settings.nodeId)

/** It comes before all other cases. A node to which it applies becomes a voter, and asks again as such. */
export const JOINING_CASE = {
  name: 'joins voters',
  action: 'join',
  when:
    `A controller has one address in \`${SERVERS}\`, and is no single node: its directories have been with voters, ` +
    "or they are new, and that address or Kafka's format names other nodes. It starts as one of the voters.",
  applies(node) {
    const { role, hasControllerRole, controllers, isRehearsal } = node.settings
    const hasOnlyServers = controllers.length > 0 && controllers.every(({ property }) => property === SERVERS)
    if (role.home !== 'own log' || !hasControllerRole || !hasOnlyServers || isRehearsal) return false
    if (unreadableOf(node) !== undefined) return false
    const namesOthers = otherOf(node) !== undefined || hasOtherInitialControllers(node) || hasNoInitialControllers(node)
    return node.directories.markers.voters !== undefined || (isNew(node) && namesOthers)
  },
} as const satisfies Case<null>

export const NEW_NODE_CASES = [
  {
    name: 'unreadable controller',
    action: 'refuse',
    when: `The directories are new, and an entry of \`${VOTERS}\` or \`${SERVERS}\` cannot be read.`,
    applies: (node) => isNew(node) && unreadableOf(node) !== undefined,
    explain: (node) => ({ message: describe(unreadableOf(node)!) }),
  },
  {
    name: 'names another node',
    action: 'refuse',
    when: 'A new node would be the only controller, but one of those lists names [another node](#naming-this-node).',
    applies: (node) => wouldBeginAlone(node) && otherOf(node) !== undefined,
    explain: (node) => ({
      message:
        `${describe(otherOf(node)!)}, but this node would become a cluster of its own. ${TO_JOIN}. ` +
        `If this is the only controller, remove ${otherOf(node)!.property}`,
    }),
  },
  {
    name: 'other initial controllers',
    action: 'refuse',
    when: "It would be the only controller, but Kafka's tool has formatted it with other `--initial-controllers`.",
    applies: (node) => wouldBeginAlone(node) && hasOtherInitialControllers(node),
    explain: ({ directories: { logPath, format } }) => ({
      path: logPath,
      message:
        `was formatted for the quorum of nodes ${format!.voterIds.join(', ')}, ` +
        `but this node would become a cluster of its own. ${TO_JOIN}`,
    }),
  },
  {
    name: 'no initial controllers',
    action: 'refuse',
    when: 'It would be the only controller, but that tool has formatted it with `--no-initial-controllers`.',
    applies: (node) => wouldBeginAlone(node) && hasNoInitialControllers(node),
    explain: ({ directories }) => ({
      path: directories.logPath,
      message:
        `was formatted with --no-initial-controllers, to join a quorum through ${SERVERS}, but this node would ` +
        `become a cluster of its own. ${TO_JOIN}. If this is the only controller, start with an empty directory`,
    }),
  },
] as const satisfies readonly Case<null>[]

/** For a node that the cases above have let pass. */
export function otherControllerWarning(node: NodeFacts): string | null {
  const found = unreadableOf(node) ?? otherOf(node)
  if (found === undefined || node.settings.isRehearsal) return null
  if (node.settings.role.home !== 'own log') return `${describe(found)}, and is ignored`
  const advice = 'To merge several such clusters, see docs/guides/mirrors.md'
  return `${describe(found)}, but this node has data, and stays a cluster of its own. ${advice}`
}
