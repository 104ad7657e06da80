// The cases of rule.ts for metadata in etcd. etcd-join.ts reads the facts, and takes the steps.
//
// The brokers of a dedicated instance create their own cluster there, and refuse if it is lost. Otherwise only the
// voters create the cluster, and never an empty one if any of them had metadata. A node then waits for a recovery
// instead of refusing, because a voter's member would end with it.

import { MOVE_FROM_ETCD } from '../../../config/etcd.ts'
import { missingText } from '../move/move-record.ts'
import { copyText, RECOVER, restoreAdvice } from '../seen-metadata.ts'
import type { Case, Explanation } from './case.ts'
import type { Etcd, NodeFacts } from './facts.ts'
import { MOVE_TO_VOTERS } from './node-cases.ts'

const IMPORT_ADVICE = 'to import it, give the other voters empty directories, and start this node with them'
const CONTROLLER_FIRST = "this node was a broker of one controller, so start that controller's node first"
const MOVE_FIRST = "to leave Kafka's controllers, run milena cluster move-from-kraft on every node first"

const isOfVoters = ({ idsWithMetadata }: Etcd): boolean => idsWithMetadata !== null
const isMarked = ({ opened }: Etcd): boolean => opened !== null && opened.markedFor !== null
const isImport = ({ opened }: Etcd): boolean => opened !== null && opened.importId !== null
const isSameCluster = ({ opened, cluster }: Etcd): boolean => opened !== null && opened.clusterId === cluster?.clusterId

/** Whether the directories had been admitted to a cluster in etcd before this start, or had begun an import. */
export const wasMarked = ({ directories: { markers } }: NodeFacts, etcd: Etcd): boolean =>
  markers.etcd !== undefined || (isOfVoters(etcd) && markers.voters !== undefined)

/** Whether the cluster began with another log than the one that this node is to import. */
export const isOvertaken = (etcd: Etcd): boolean =>
  isImport(etcd) && etcd.cluster !== null && etcd.cluster.importedFrom !== etcd.opened!.importId

/** A further core follows its node's first broker, which has passed the cases that ask this. */
function hasServedElsewhere(node: NodeFacts, etcd: Etcd): boolean {
  const wasUsed = isOfVoters(etcd) ? node.directories.wasUsed : isImport(etcd) || etcd.opened?.isSingle === false
  return wasUsed && !wasMarked(node, etcd) && !node.settings.role.isFurtherCore
}

/** Whether etcd is empty, and the directories have never been admitted to a cluster that it could have lost. */
function wouldBegin(node: NodeFacts, etcd: Etcd): boolean {
  if (etcd.cluster !== null || etcd.hasLog) return false
  return etcd.opened === null || etcd.opened.isSingle || (isOfVoters(etcd) && !wasMarked(node, etcd))
}

/** A broker that announces itself or offers a copy during an instance's restore belongs to the replaced cluster. */
const wouldBeginUnasked = (node: NodeFacts, etcd: Etcd): boolean =>
  wouldBegin(node, etcd) && !node.settings.restoresInstance

const lostText = ({ name, prefix }: Etcd): string => `${name} has lost the cluster at ${prefix}`

function unfinishedMove(_: NodeFacts, { move }: Etcd): Explanation {
  const where = move!.awaited === null ? 'again on any node' : `on ${move!.awaited}`
  return { message: `the metadata has not moved yet: run milena cluster move-from-kraft ${where}` }
}

function otherCluster(_: NodeFacts, etcd: Etcd): Explanation {
  const { path, clusterId } = etcd.opened!
  const theirs = etcd.cluster!.clusterId
  if (isOfVoters(etcd)) {
    const advice = `check the voters' addresses and their disks; if they have lost this cluster, ${RECOVER}`
    return { path, message: `belongs to cluster ${clusterId}, but the voters have ${theirs}: ${advice}` }
  }
  return {
    path,
    message: `belongs to cluster ${clusterId}, but ${etcd.prefix} in etcd has cluster ${theirs}: ${RECOVER}`,
  }
}

function lostMetadata(node: NodeFacts, etcd: Etcd): Explanation {
  const { path, clusterId, copyEndOffset, lastSource } = etcd.opened!
  const loss = etcd.history?.is === 'behind this node' ? etcd.history.loss : ''
  const otherwise = hasServedElsewhere(node, etcd) && copyEndOffset === null ? MOVE_FIRST : restoreAdvice(copyEndOffset)
  const advice = lastSource === 'one controller' ? CONTROLLER_FIRST : otherwise
  return { path, message: `belongs to cluster ${clusterId}, but ${loss}: ${advice}` }
}

/** A node that is marked joins only the cluster that its own move has created. */
const MARKED = {
  name: 'move to voters',
  action: 'move',
  when: 'The directories are marked for a move to the voters. The node reports its log, and waits for the others.',
  applies: (_, etcd) => isMarked(etcd),
} as const satisfies Case<Etcd>

const EMPTY_ETCD = [
  {
    name: 'awaited import',
    action: 'wait',
    when: 'There is no cluster yet, and another voter has metadata to import.',
    applies: (node, etcd) => wouldBegin(node, etcd) && (etcd.idsWithMetadata ?? []).length > 0 && !isImport(etcd),
    explain: (_, { idsWithMetadata }) => ({
      message: `the metadata has yet to come from ${missingText(idsWithMetadata!)}; see the log there`,
    }),
  },
  {
    name: 'broker before voters',
    action: 'wait',
    when: 'There is no cluster yet, and the node is only a broker.',
    applies: (node, etcd) => wouldBegin(node, etcd) && node.settings.role.isBrokerOnly,
    explain: () => ({ message: 'the voters have not created the cluster yet' }),
  },
  {
    name: 'survivors',
    action: 'wait',
    when: 'etcd has lost a cluster whose nodes still run.',
    applies: (node, etcd) => wouldBeginUnasked(node, etcd) && etcd.survivorIds.length > 0,
    explain: (_, etcd) => ({
      message: `${lostText(etcd)}, whose nodes ${etcd.survivorIds.join(', ')} still run: ${RECOVER}`,
    }),
  },
  {
    name: 'offered copies',
    action: 'wait',
    when: 'etcd has lost a cluster whose brokers offer copies of its metadata.',
    applies: (node, etcd) => wouldBeginUnasked(node, etcd) && etcd.offeringIds.length > 0,
    explain: (_, etcd) => ({
      message: `${lostText(etcd)}, of which brokers ${etcd.offeringIds.join(', ')} have copies: ${RECOVER}`,
    }),
  },
  {
    name: 'move of others',
    action: 'wait',
    when: 'There is no cluster yet, and other nodes are moving one here.',
    applies: (node, etcd) => wouldBeginUnasked(node, etcd) && etcd.move?.isUnderWay === true,
    explain: unfinishedMove,
  },
  {
    name: 'just back',
    action: 'wait',
    when: 'There is no cluster, and etcd has just come back, so running nodes may yet announce themselves.',
    applies: (node, etcd) => wouldBeginUnasked(node, etcd) && etcd.isJustBack,
    explain: (_, { name }) => ({ message: `${name} has just come back` }),
  },
  {
    name: 'single node',
    action: 'import',
    when: "There is no cluster, and the directories have a single node's metadata log.",
    applies: (node, etcd) => wouldBegin(node, etcd) && isImport(etcd),
  },
  {
    name: 'no cluster',
    action: 'create',
    when: 'There is no cluster, and the directories are new.',
    applies: wouldBegin,
  },
] as const satisfies readonly Case<Etcd>[]

const UNFORMATTED = [
  {
    name: 'damaged etcd',
    action: 'refuse',
    when: "The directories are empty, and etcd has a metadata log, but not its cluster's id.",
    applies: (_, { opened, cluster }) => opened === null && cluster === null,
    explain: (_, { prefix }) => ({ message: `${prefix}cluster in etcd is missing` }),
  },
  {
    name: 'unwanted cluster',
    action: 'refuse',
    when: "They are empty, and `milena.cluster.id` is not the cluster's id.",
    applies: ({ settings }, { opened, cluster }) =>
      opened === null && settings.clusterId !== null && settings.clusterId !== cluster!.clusterId,
    explain: ({ settings }, etcd) => ({
      message:
        `${etcd.name} has cluster ${etcd.cluster!.clusterId}, but CLUSTER_ID or milena.cluster.id is ` +
        `${settings.clusterId}: correct or unset it`,
    }),
  },
  {
    name: 'new member',
    action: 'join',
    when: "They are empty otherwise. They take the cluster's id, and the cases below apply to them.",
    applies: (_, { opened }) => opened === null,
  },
] as const satisfies readonly Case<Etcd>[]

const OTHER_HISTORY = [
  {
    name: 'missed move',
    action: 'refuse',
    when: "The cluster has moved here from Kafka's controllers, and this node took no part.",
    applies: (node, etcd) =>
      hasServedElsewhere(node, etcd) &&
      isSameCluster(etcd) &&
      etcd.move !== null &&
      etcd.cluster!.importedFrom === etcd.move.id,
    explain: (_, { opened, prefix }) => ({
      path: opened!.path,
      message: `has taken no part in the move to ${prefix} in etcd: run milena cluster move-from-kraft here first`,
    }),
  },
  {
    // Under Kafka's controllers a broker keeps no copy by which it could notice that this cluster began empty.
    name: 'voters began empty',
    action: 'refuse',
    when: "The node has served with Kafka's controllers, but the voters began without any metadata.",
    applies: (node, etcd) =>
      hasServedElsewhere(node, etcd) &&
      isSameCluster(etcd) &&
      etcd.opened!.lastSource === null &&
      etcd.idsWithMetadata?.length === 0,
    explain: (_, { opened }) => ({
      path: opened!.path,
      message:
        'has served with other controllers, but these voters have begun without any metadata: ' +
        `give them those controllers' directories, ${MOVE_TO_VOTERS}`,
    }),
  },
  {
    name: 'other cluster',
    action: 'refuse',
    when: 'The directories belong to another cluster.',
    applies: (_, etcd) => etcd.cluster !== null && !isSameCluster(etcd),
    explain: otherCluster,
  },
  {
    name: 'two logs',
    action: 'refuse',
    when: "They have a single node's metadata log, and etcd has another log of the same cluster.",
    applies: (node, etcd) =>
      isOvertaken(etcd) || (isImport(etcd) && !wasMarked(node, etcd) && !etcd.opened!.hasBegunImport),
    explain: (_, etcd) => ({
      path: etcd.opened!.path,
      message:
        `has its own metadata log, and etcd has another of the same cluster at ${etcd.prefix}: ` +
        (isOvertaken(etcd) ? IMPORT_ADVICE : 'is it a copy from before the import? Use an empty directory'),
    }),
  },
] as const satisfies readonly Case<Etcd>[]

const OWN_HISTORY = [
  { name: 'history unread', action: 'read', when: '', applies: (_, { history }) => history === null },
  {
    name: 'restorable',
    action: 'import',
    when: "etcd was rolled back, and the node's copy has all that etcd has.",
    applies: (_, { history }) => history?.is === 'restorable',
  },
  {
    name: 'awaited etcd',
    action: 'wait',
    when: 'The node comes from a separate etcd, and the voters have no metadata yet. It offers its copy.',
    applies: ({ directories: { markers } }, etcd) =>
      isOfVoters(etcd) && etcd.cluster === null && markers.etcd !== undefined && markers.voters === undefined,
    explain: () => ({
      message:
        `the metadata has yet to come from the separate etcd: run ${MOVE_FROM_ETCD}; ` +
        `if that etcd is gone, ${RECOVER}`,
    }),
  },
  {
    name: 'voters behind',
    action: 'wait',
    when: 'The voters lack metadata that this node has seen. It offers its copy for `milena metadata recover`.',
    applies: (_, etcd) => etcd.history?.is === 'behind this node' && isOfVoters(etcd),
    explain: (_, { opened }) => ({
      message: `the voters lack metadata that the cluster has had; ${copyText(opened!.copyEndOffset)}: ${RECOVER}`,
    }),
  },
  {
    name: 'etcd behind',
    action: 'refuse',
    when: "The voters lack metadata that an instance's broker has seen. It offers its copy too.",
    applies: (_, { history }) => history?.is === 'behind this node',
    explain: lostMetadata,
  },
  {
    name: 'behind another node',
    action: 'wait',
    when: 'No controller runs, and another broker offers newer metadata than etcd has.',
    applies: (_, { history }) => history?.is === 'behind another node',
    explain: (_, { history, prefix }) => {
      const brokerId = history?.is === 'behind another node' && history.brokerId
      return { message: `broker ${brokerId} has newer metadata than ${prefix}: ${RECOVER}` }
    },
  },
  { name: 'member', action: 'join', when: 'etcd has all that this node has seen.', applies: () => true },
] as const satisfies readonly Case<Etcd>[]

export const ETCD_CASES = [MARKED, ...EMPTY_ETCD, ...UNFORMATTED, ...OTHER_HISTORY, ...OWN_HISTORY] as const
