// An elected replica that has crashed asks the others, and acts on the verdicts of `decide`. This stands for the calls
// and the timers of election.ts and catch-up.ts.

import { decide, type Inquiry } from '../../../broker/replication/elections/log-comparison.ts'
import { MISSING } from '../../../broker/replication/elections/log-ends.ts'
import { NODE_IDS } from './layout.ts'
import { copyFrom, isSettled } from './replication-steps.ts'
import { lead } from './roles.ts'
import { atEachNode, has, type Step } from './step.ts'
import type { Description, Election, Node, World } from './world.ts'

/** Every wait that has a limit is over by then. */
const LONG_WAIT_MS = 1e9

function change(node: Node, fields: Partial<Election>): void {
  node.election = { ...node.election!, ...fields }
}

function withResponse(responses: Election['responses'], id: number, response: Description | 'silent') {
  return [0, ...NODE_IDS].map((other) => (other === id ? response : responses[other]))
}

function describe(
  { log, highWatermark, lossReason, knownEndOffset, ...other }: Node,
  asking: Node,
): Description | 'silent' {
  if (!other.isRunning) return 'silent'
  if (other.isLogMissing) return { log, highWatermark, isSuperset: MISSING.isSuperset, hasLoss: MISSING.hasLoss }
  const isSuperset = log.divergenceOf(asking.log, other.leadership === null ? -1 : other.leaderEpoch) === null
  return { log, highWatermark, isSuperset, hasLoss: lossReason === 'lost' || log.endOffset < knownEndOffset }
}

function isUnheard({ id, election, metadata }: Node, otherId: number): boolean {
  if (election?.sourceId !== 0 || otherId === id) return false
  return !metadata.isFenced(otherId) && typeof election.responses[otherId] !== 'object'
}

function inquiryOf({ id, log, highWatermark, lossReason, knownEndOffset, metadata, election }: Node): Inquiry {
  const { responses, sources, failures, copied } = election!
  const others = NODE_IDS.filter((other) => other !== id)
  const silent = others.filter((other) => typeof responses[other] !== 'object' || has(failures, other))
  const described = (brokerId: number) => {
    const { log, highWatermark, isSuperset, hasLoss } = responses[brokerId] as Description
    const { lastEpoch, endOffset } = log.end
    return { brokerId, lastEpoch, endOffset, highWatermark, isSuperset, hasLoss }
  }
  return {
    state: metadata.partition,
    own: { ...log.end, highWatermark },
    isFsyncEvidence: metadata.isFsyncEvidence,
    quorumSize: metadata.quorumSize,
    lossReason: lossReason!,
    responses: others.filter((other) => !silent.includes(other)).map(described),
    silent,
    sources: new Set(others.filter((other) => has(sources, other))),
    damaged: [],
    copied: new Set(others.filter((other) => has(copied, other))),
    knownEndOffset,
    isLossAccepted: false,
    waitedMs: LONG_WAIT_MS,
  }
}

function mayAdvance(node: Node): boolean {
  if (node.election?.sourceId !== 0) return false
  return NODE_IDS.every((id) => !isUnheard(node, id) || node.election!.responses[id] !== undefined)
}

function advance(node: Node, world: World): void {
  const verdict = decide(inquiryOf(node))
  if (verdict.action === 'wait') change(node, { failures: 0 })
  else if (verdict.action === 'copy') {
    const { brokerId, highWatermark, endOffset } = verdict.source
    node.knownEndOffset = Math.max(node.knownEndOffset, Math.min(highWatermark, endOffset))
    change(node, { sourceId: brokerId, copiedFromOffset: node.log.endOffset })
  } else {
    if (verdict.mayLose) world.violation = `${node.id} leads after an unclean election`
    lead(world, node)
  }
}

function takeResponse(node: Node, world: World, otherId: number, response: Description | 'silent'): void {
  change(node, { responses: withResponse(node.election!.responses, otherId, response) })
  if (mayAdvance(node)) advance(node, world)
}

function endCopy(node: Node, isComplete: boolean): void {
  const { responses, sourceId, copiedFromOffset, sources, copied } = node.election!
  const failures = node.log.endOffset > copiedFromOffset ? 0 : node.election!.failures
  const source = 1 << sourceId
  change(node, { sourceId: 0, copiedFromOffset: 0, responses: [] })
  if (isComplete) {
    const kept = withResponse([], sourceId, { ...(responses[sourceId] as Description), isSuperset: true })
    change(node, { responses: kept, sources: sources & ~source, copied: copied | source, failures })
  } else change(node, { sources: sources | source, failures: failures | source })
}

function readSource(node: Node, world: World): void {
  const { responses, sourceId } = node.election!
  const source = world.node(sourceId)
  const result = source.isRunning && !source.isLogMissing ? copyFrom(node, source) : 'failed'
  if (result === 'advanced') return
  endCopy(node, result === 'at the end' && node.log.endOffset >= (responses[sourceId] as Description).log.endOffset)
}

const isCopying = (node: Node) => node.election !== null && node.election.sourceId !== 0 && isSettled(node)

export const ELECTION_STEPS: Step[] = [
  ...NODE_IDS.flatMap((otherId) => [
    ...atEachNode(
      'progress',
      `# asks ${otherId} where its log ends`,
      (node) => isUnheard(node, otherId),
      (node, world) => takeResponse(node, world, otherId, describe(world.node(otherId), node)),
    ),
    ...atEachNode(
      'timeout',
      `the question of # to ${otherId} times out`,
      (node) => isUnheard(node, otherId),
      (node, world) => takeResponse(node, world, otherId, 'silent'),
    ),
  ]),
  ...atEachNode('progress', '# compares the logs that it has heard of', mayAdvance, advance),
  ...atEachNode('progress', '# copies from the replica with the better log', isCopying, readSource),
  ...atEachNode('timeout', 'the copy of # times out', isCopying, (node) => endCopy(node, false)),
]
