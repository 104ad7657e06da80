// Nodes stop and start, lose their disks, are fenced and unfenced, and learn of the metadata late.

import { NODE_IDS } from './layout.ts'
import { Log } from './logs.ts'
import { catchUp, openLog, publish } from './roles.ts'
import { atEachNode, type Fault, type Step } from './step.ts'
import { type Node, newNode, type World } from './world.ts'

/** The largest bound on the records that the table of steps allows for. */
export const MAX_RECORDS = 4
const COUNTS = Array.from({ length: MAX_RECORDS + 1 }, (_, count) => count)

/** The next start decides how much of the unsynced tail has survived, which spares states while the node is down. */
function crash(node: Node): void {
  Object.assign(node, newNode(node.id, node.log, node.durableEndOffset, node.highWatermark))
}

/** The node recovers this log, fsyncs it, registers, and reads the metadata up to its registration. */
function start(node: Node, world: World, log: Log, highWatermark: number, after: 'crash' | 'clean stop' | 'wipe') {
  publish(world, world.metadata.register(node.id, after))
  Object.assign(node, newNode(node.id, log, log.endOffset, Math.min(highWatermark, log.endOffset)))
  node.isRunning = true
  node.metadata = world.metadata
  node.leaderEpoch = world.leaderEpoch
  if (after !== 'clean stop') openLog(node)
}

const hasCrashed = (node: Node) => !node.isRunning && !node.hasStoppedCleanly

function asStarts(steps: Step[]): Step[] {
  return steps.map((step, index) => ({ ...step, startedId: NODE_IDS[index] }))
}

/** The checkpoint of the high watermark is either up to date or was never written. */
function startsWithout(lostCount: number, hasCheckpoint: boolean): Step[] {
  const loss = lostCount === 0 ? '' : `, without ${lostCount} of its unsynced records`
  return atEachNode(
    'progress',
    `# starts${loss}${hasCheckpoint ? ', and knows its high watermark' : ''}`,
    (node) =>
      hasCrashed(node) &&
      node.log.endOffset - lostCount >= node.durableEndOffset &&
      (!hasCheckpoint || node.highWatermark > 0),
    (node, world) => {
      const log = node.log.upTo(node.log.endOffset - lostCount)
      start(node, world, log, hasCheckpoint ? node.highWatermark : 0, 'crash')
    },
  )
}

/** The disk loses fsynced records, and leaves no sign of that. */
function silentLosses(kind: Fault, mayLose: (node: Node, world: World) => boolean): Step[] {
  return COUNTS.flatMap((keptCount) =>
    atEachNode(
      kind,
      `# starts with only ${keptCount} of its fsynced records, and cannot tell`,
      (node, world) =>
        hasCrashed(node) && world.lossId === 0 && keptCount < node.durableEndOffset && mayLose(node, world),
      (node, world) => {
        world.lossId = node.id
        world.isLossSilent = true
        start(node, world, node.log.upTo(keptCount), 0, 'crash')
      },
    ),
  )
}

function isFsyncedByAll({ log, durableEndOffset }: Node, { nodes }: World): boolean {
  return nodes.every((other) => other.log.upTo(other.durableEndOffset).startsWith(log.upTo(durableEndOffset)))
}

const fence = (node: Node, world: World) => publish(world, world.metadata.fence(node.id))

const PROGRESS: Step[] = [
  ...atEachNode('progress', '# applies the metadata that it has missed', ({ backlog }) => backlog !== null, catchUp),
  ...atEachNode(
    'progress',
    'the controller fences #',
    ({ id, isRunning }, { metadata }) => !isRunning && !metadata.isFenced(id),
    fence,
  ),
  ...COUNTS.flatMap((lostCount) => [false, true].flatMap((has) => asStarts(startsWithout(lostCount, has)))),
  ...asStarts(
    atEachNode(
      'progress',
      '# starts after its clean stop',
      ({ hasStoppedCleanly }) => hasStoppedCleanly,
      (node, world) => start(node, world, node.log, node.highWatermark, 'clean stop'),
    ),
  ),
  ...atEachNode(
    'progress',
    'the controller unfences #',
    ({ id, isRunning }, { metadata }) => isRunning && metadata.isFenced(id),
    ({ id }, world) => publish(world, world.metadata.unfence(id)),
  ),
  ...atEachNode(
    'progress',
    '# assigns its replica to its new disk',
    ({ id, isRunning, isLogMissing }, { metadata }) => isRunning && !isLogMissing && !metadata.hasRecordedDisk(id),
    ({ id }, world) => publish(world, world.metadata.assignDisk(id)),
  ),
]

const FAILURES: Step[] = [
  {
    kind: 'power failure',
    text: 'the power fails',
    isPossible: ({ nodes }) => nodes.some(({ isRunning }) => isRunning),
    run({ nodes }) {
      for (const node of nodes) if (node.isRunning) crash(node)
    },
  },
  ...atEachNode('crash', '# crashes', ({ isRunning }) => isRunning, crash),
  ...atEachNode(
    'clean stop',
    '# stops cleanly',
    ({ isRunning, lossReason }) => isRunning && lossReason === null,
    (node) => {
      crash(node)
      node.durableEndOffset = node.log.endOffset
      node.hasStoppedCleanly = true
    },
  ),
  ...atEachNode(
    'empty disk',
    '# starts with an empty disk',
    ({ id, isRunning }, { lossId, onlyCopyId }) => !isRunning && lossId === 0 && id !== onlyCopyId,
    (node, world) => {
      world.lossId = node.id
      start(node, world, Log.empty, 0, 'wipe')
    },
  ),
  ...atEachNode(
    'fencing',
    'the controller fences #, which runs on and learns of that late',
    ({ id, isRunning }, { metadata }) => isRunning && !metadata.isFenced(id),
    (node, world) => {
      node.isLate = true
      fence(node, world)
    },
  ),
  ...atEachNode(
    'late metadata',
    'the metadata of # begins to be late',
    ({ isRunning, isLate }) => isRunning && !isLate,
    (node) => {
      node.isLate = true
    },
  ),
  {
    kind: 'preferred election',
    text: 'the controller elects the preferred leader',
    isPossible: ({ metadata: { partition } }) => partition.leader !== partition.replicas[0],
    run: (world) => publish(world, world.metadata.electPreferred()),
  },
  ...silentLosses('silent loss of shared records', isFsyncedByAll),
  ...silentLosses('silent loss of any records', () => true),
]

export const NODE_STEPS = [...PROGRESS, ...FAILURES]

/** The cluster has got over the loss of a disk once its replica is in sync again. Another disk may be lost then. */
export function forgetRepairedLoss(world: World): void {
  const { lossId, metadata } = world
  if (lossId === 0 || !metadata.partition.isr.includes(lossId)) return
  const { isRunning, lossReason } = world.node(lossId)
  if (!isRunning || lossReason !== null) return
  world.lossId = 0
  world.isLossSilent = false
}
