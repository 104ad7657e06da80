// A marked node's part in moving the metadata from a KRaft quorum to the voters. Every node reports its log at its
// start, in any order, and the last one imports the newest log (move-record.ts).
//
//   on KRaft ── mark ──▶ marked ── report ──▶ reported ── any node's import ──▶ moved
//       ◀───── unmark ─────┘
//
// Each step follows from the disk and from the voters' store alone, so a start that was interrupted can be repeated.

import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import { MetadataImage } from '../../../metadata/image.ts'
import { encodeSnapshot } from '../../log/snapshot-file.ts'
import { type LeavingNode, nodeIdsOf } from './leaving-node.ts'
import { chooseLog, isVoter, type NodeReport } from './move-record.ts'
import type { MoveStore } from './move-store.ts'

export interface MoveProgress {
  /** `unchanged`: the node can start with its old settings. `sealed`: it can after an undo. `moved`: it cannot. */
  readonly state: 'unchanged' | 'sealed' | 'moved'
  /** The nodes on which the command has yet to run, as far as they are known. */
  readonly missingIds: readonly number[]
}

/** A round of the loop is repeated only after some node's write has succeeded. */
export async function reportAndImport(
  host: Host,
  node: LeavingNode,
  store: MoveStore,
  lostIds: readonly number[],
): Promise<MoveProgress> {
  for (let report: NodeReport | undefined; ;) {
    const { cluster, move, revision } = await readOwnMove(node, store)
    // If the move has ended without this node, its log has no committed record that the voters lack.
    if (cluster !== null) return { state: 'moved', missingIds: [] }
    if (!move.reports.some(({ nodeId }) => nodeId === node.nodeId)) {
      report ??= await upload(host, node, store)
      await store.report(move, revision, report)
      continue
    }
    const { log, missingIds } = chooseLog(move, lostIds)
    if (log === null) return { state: 'sealed', missingIds }
    await store.importLog(move, revision, log, randomUuid(host.random))
  }
}

/** The nodes have no place in which to agree on a random id. */
export const moveIdOf = ({ clusterId }: LeavingNode): string => `voters-${clusterId}`

/** @throws {StorageFault} unless the store has this node's move, and no cluster that began otherwise. */
export async function readOwnMove(node: LeavingNode, store: MoveStore) {
  const { cluster, move, revision } = await store.read()
  if (move?.id === moveIdOf(node) && (cluster === null || cluster.importedFrom === move.id)) {
    return { cluster, move, revision }
  }
  const advice = "check the voters' addresses in the settings, or go back with milena cluster move-from-kraft --undo"
  throw new StorageFault(node.path, `is marked for a move, but the voters have other metadata: ${advice}`)
}

async function upload(host: Host, node: LeavingNode, store: MoveStore): Promise<NodeReport> {
  const { nodeId, directoryId } = node
  const stored = node.readLog()
  if (!stored?.voters.some((voter) => isVoter(voter, node))) return { nodeId, directoryId, log: null }
  const { image, voters } = stored
  const bytes = Buffer.concat(await encodeSnapshot(host, withoutControllers(image), null))
  const parts = await store.upload(nodeId, randomUuid(host.random), bytes)
  const end = { endOffset: image.offset + 1, epoch: image.epoch }
  return { nodeId, directoryId, log: { ...end, ...parts, voters, nodeIds: nodeIdsOf(stored) } }
}

function withoutControllers(image: MetadataImage): MetadataImage {
  const kept = image.keyedRecords.edit()
  for (const [key, { type }] of image.keyedRecords) if (type === 'RegisterControllerRecord') kept.delete(key)
  return new MetadataImage({ ...image, keyedRecords: kept.finish() })
}
