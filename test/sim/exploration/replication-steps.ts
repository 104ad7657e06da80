// Writes, fsyncs, fetches and changes of the ISR.
//
// A fetch is two independent steps: the follower copies a record, and it acknowledges an offset. It may do both during
// an fsync, which includes the orders of a follower that waits for each one. A report is a further acknowledgement.

import { REFUSED } from '../../../broker/replication/leader/isr-changes.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MIN_ISR, NODE_IDS } from './layout.ts'
import type { Decided, IsrRequest } from './metadata.ts'
import { publish, setLeadership } from './roles.ts'
import { atEachNode, type Step } from './step.ts'
import type { Fetch, Node, World } from './world.ts'

const followerOf = ({ log, durableEndOffset }: Node) => log.asFollower(durableEndOffset)

export const isSettled = (node: Node): boolean => followerOf(node).isSettled

/** The leader has all of the follower's log. A real follower knows that once the leader has accepted a fetch. */
const matches = (node: Node, leader: Node): boolean => leader.log.divergenceOf(node.log, leader.leaderEpoch) === null

/** The node that serves this follower's fetches, if any. */
function leaderOf(node: Node, world: World): Node | null {
  const { leader: leaderId } = node.metadata.partition
  if (!node.isRunning || node.isLogMissing || leaderId < 0 || leaderId === node.id) return null
  const leader = world.node(leaderId)
  return leader.leadership !== null && leader.leaderEpoch === node.leaderEpoch ? leader : null
}

/** Truncates the log, or appends the source's next record. Returns `failed` if the follower refuses the response. */
export function copyFrom(node: Node, source: Node): 'advanced' | 'at the end' | 'failed' {
  const { log } = node
  const divergence = source.log.divergenceOf(log, source.leadership === null ? -1 : source.leaderEpoch)
  if (divergence !== null) {
    const offset = divergence.endOffset < 0 ? -1 : followerOf(node).commonEnd(divergence.epoch, divergence.endOffset)
    if (offset < 0 || offset >= log.endOffset) return 'failed'
    node.log = log.upTo(offset)
    node.durableEndOffset = Math.min(node.durableEndOffset, offset)
    node.highWatermark = Math.min(node.highWatermark, offset)
    return 'advanced'
  }
  const epoch = source.log.epochs[log.endOffset]
  if (epoch !== undefined && epoch > node.leaderEpoch) return 'failed'
  node.highWatermark = Math.max(node.highWatermark, Math.min(source.highWatermark, node.durableEndOffset))
  if (epoch === undefined) return 'at the end'
  node.log = log.append(epoch)
  return 'advanced'
}

function fetchOf(node: Node, isReport = false): Fetch {
  const { id: followerId, leaderEpoch, log, metadata } = node
  const leaderId = metadata.partition.leader
  const offset = followerOf(node).acknowledgedOffset
  return { followerId, offset, isReport, age: 0, leaderId, leaderEpoch, log }
}

function receive(world: World, fetch: Fetch): void {
  const { followerId } = fetch
  const leader = world.node(fetch.leaderId)
  const { leadership, leaderEpoch, log, metadata, backlog } = leader
  if (leadership === null || leaderEpoch !== fetch.leaderEpoch) return
  if (fetch.isReport) {
    setLeadership(world, leader, leadership.report(fetch))
    return
  }
  if (log.divergenceOf(fetch.log, leaderEpoch) !== null) return
  const registrations = backlog?.registeredIds.filter((id) => id === followerId) ?? []
  const knownAge = metadata.isFenced(followerId) ? null : registrations.length
  const sent = { ...fetch, receivedOffset: fetch.log.endOffset }
  setLeadership(world, leader, leadership.acknowledge(sent, knownAge, log.endOffset, leader.highWatermark))
}

function mayReport(node: Node, world: World): boolean {
  const leader = leaderOf(node, world)
  return leader !== null && matches(node, leader)
}

const mayFetch = (node: Node, world: World) =>
  leaderOf(node, world) !== null && (isSettled(node) || mayReport(node, world))
const isProposing = ({ leadership }: Node) => leadership !== null && leadership.isr.proposal !== null

function decideRequest(world: World, request: IsrRequest): Decided {
  const { senderId, members } = request
  const decided = world.metadata.alterPartition(request)
  const isAlone = MIN_ISR === 1 && members === 1 << senderId
  if (decided.errorCode === ErrorCode.NONE) world.onlyCopyId = isAlone ? senderId : 0
  return decided
}

function needsToReportAlone({ leadership, log, highWatermark }: Node): boolean {
  if (leadership === null || leadership.isr.proposal !== null || log.endOffset <= highWatermark) return false
  return leadership.isr.isAloneUnreported && !leadership.isr.isBelowMinimum(MIN_ISR)
}

/** Any other error leaves the proposal pending until newer metadata arrives. */
function decideProposal(node: Node, world: World): void {
  const decided = decideRequest(world, node.leadership!.request(node.backlog))
  if (decided.errorCode === ErrorCode.NONE) setLeadership(world, node, node.leadership!.accepted())
  else if (REFUSED.has(decided.errorCode)) setLeadership(world, node, node.leadership!.refused())
  publish(world, decided)
}

export const WRITES = atEachNode(
  'write',
  '# appends a record',
  ({ leadership }) => leadership !== null && !leadership.isr.isBelowMinimum(MIN_ISR),
  (node) => {
    node.log = node.log.append(node.leaderEpoch)
  },
)

const LATE_ARRIVALS: Step[] = [
  {
    kind: 'progress',
    text: 'the late fetch arrives',
    isPossible: ({ lateFetch }) => lateFetch !== null,
    run(world) {
      receive(world, world.lateFetch!)
      world.lateFetch = null
    },
  },
  {
    kind: 'progress',
    text: 'the late AlterPartition request arrives',
    isPossible: ({ lateRequest }) => lateRequest !== null,
    run(world) {
      const decided = decideRequest(world, world.lateRequest!)
      world.lateRequest = null
      publish(world, decided)
    },
  },
]

const LAGGING_SETS = NODE_IDS.flatMap((id) => [[id], NODE_IDS.filter((other) => other !== id)])

export const REPLICATION_STEPS: Step[] = [
  ...LATE_ARRIVALS,
  ...atEachNode('progress', 'the controller decides on the proposal of #', isProposing, decideProposal),
  ...atEachNode(
    'progress',
    '# fsyncs',
    ({ isRunning, durableEndOffset, log }) => isRunning && durableEndOffset < log.endOffset,
    (node, world) => {
      node.durableEndOffset = node.log.endOffset
      if (node.leadership !== null) setLeadership(world, node, node.leadership)
    },
  ),
  ...atEachNode(
    'progress',
    '# copies from its leader',
    mayFetch,
    (node, world) => void copyFrom(node, leaderOf(node, world)!),
  ),
  ...atEachNode('progress', '# acknowledges its offset', mayFetch, (node, world) => receive(world, fetchOf(node))),
  ...atEachNode('progress', '# reports its offset', mayReport, (node, world) => receive(world, fetchOf(node, true))),
  ...atEachNode('progress', '# reports that it is alone', needsToReportAlone, (node, world) =>
    setLeadership(world, node, node.leadership!.reportAlone()),
  ),
  ...LAGGING_SETS.flatMap((ids) =>
    atEachNode(
      'lag',
      `# proposes to drop [${ids}] from the ISR`,
      ({ id, leadership }) => leadership?.isr.proposal === null && !ids.includes(id),
      (node, world) => setLeadership(world, node, node.leadership!.drop(ids)),
    ),
  ),
  ...atEachNode(
    'late fetch',
    'an acknowledgement of # is held up',
    (node, world) => world.lateFetch === null && mayFetch(node, world),
    (node, world) => {
      world.lateFetch = fetchOf(node)
    },
  ),
  ...atEachNode(
    'late fetch',
    'a report of # is held up',
    (node, world) => world.lateFetch === null && mayReport(node, world),
    (node, world) => {
      world.lateFetch = fetchOf(node, true)
    },
  ),
  ...atEachNode(
    'timeout',
    'the proposal of # is held up, and its request times out',
    (node, world) => world.lateRequest === null && isProposing(node),
    (node, world) => {
      world.lateRequest = node.leadership!.request(node.backlog)
      node.leadership = node.leadership!.timedOut()
    },
  ),
]
