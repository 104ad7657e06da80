// One node's part in moving the metadata from a KRaft quorum to etcd. Every node takes these steps while it is stopped,
// in any order, and the last one imports the newest log (move-record.ts).
//
//   on KRaft ── mark ──▶ marked ── report ──▶ reported ── any node's import ──▶ moved ── start ──▶ on etcd
//       ◀───── unmark ─────┘ ◀──── withdraw ─────┘
//
// A node is marked for as long as etcd has its report. Each step follows from the disk and from etcd alone, so a
// command that was interrupted can be repeated.

import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import { MetadataImage } from '../../../metadata/image.ts'
import { encodeSnapshot } from '../../log/snapshot-file.ts'
import type { StoredMetadata } from '../../log/stored-log.ts'
import { type LeavingNode, nodeIdsOf } from './leaving-node.ts'
import { chooseLog, isVoter, type NodeReport, otherMoveText } from './move-record.ts'
import type { MoveState, MoveStore } from './move-store.ts'

export interface MoveProgress {
  /** `unchanged`: the node can start with its old settings. `sealed`: it can after an undo. `moved`: it cannot. */
  readonly state: 'unchanged' | 'sealed' | 'moved'
  /** The nodes on which the command has yet to run, as far as they are known. */
  readonly missingIds: readonly number[]
}

const MOVED: MoveProgress = { state: 'moved', missingIds: [] }
const UNCHANGED: MoveProgress = { state: 'unchanged', missingIds: [] }

/** Every method rejects with StorageFault, DiskError, ListenerError or EtcdError. */
export class Move {
  readonly #host: Host
  readonly #node: LeavingNode
  readonly #store: MoveStore

  constructor(host: Host, node: LeavingNode, store: MoveStore) {
    this.#host = host
    this.#node = node
    this.#store = store
  }

  /** Changes nothing, and works while the node runs. */
  async check(): Promise<MoveProgress> {
    const { cluster, move } = await this.#readUsable()
    if (cluster !== null) return MOVED
    await this.#store.checkWritable()
    if (this.#node.moveMarker.exists) return { state: 'sealed', missingIds: chooseLog(move!, []).missingIds }
    const stored = this.#node.readLog()
    const isMissing = (id: number) => !move?.reports.some(({ nodeId }) => nodeId === id)
    return { state: 'unchanged', missingIds: stored === null ? [] : nodeIdsOf(stored).filter(isMissing) }
  }

  /** A round of the loops here is repeated only after some node's write has succeeded. */
  async run(lostIds: readonly number[]): Promise<MoveProgress> {
    // A node that has reported needs no lock, which its waiting broker may hold.
    if (!this.#hasReported(await this.#readUsable())) await this.#markAndReport()
    for (;;) {
      const { cluster, move, revision } = await this.#readUsable()
      if (cluster !== null) return MOVED
      const { log, missingIds } = chooseLog(move!, lostIds)
      if (log === null) return { state: 'sealed', missingIds }
      await this.#store.importLog(move!, revision, log, randomUuid(this.#host.random))
    }
  }

  async undo(): Promise<MoveProgress> {
    const node = this.#node
    const tooLate = new StorageFault(node.path, 'cannot go back: the metadata has moved to etcd')
    if (node.isOnEtcd) throw tooLate
    if (node.moveMarker.exists) await node.lock()
    for (let firstRevision: string | undefined; ;) {
      const state = await this.#read()
      const { cluster, move, revision } = state
      if (move !== null && move.clusterId === node.clusterId && cluster?.importedFrom === move.id) throw tooLate
      if (!node.moveMarker.exists) return UNCHANGED
      // The report of an interrupted command may be in flight, and can succeed until the revision changes.
      firstRevision ??= revision
      if (cluster !== null || (revision !== firstRevision && !this.#hasReported(state))) break
      await this.#store.withdraw(move!, revision, node.nodeId)
    }
    await node.lock()
    node.unmark()
    return UNCHANGED
  }

  async #markAndReport(): Promise<void> {
    const node = this.#node
    await node.lock()
    let state = await this.#readUsable()
    // The move has ended without this node, so its log has no committed record that etcd lacks.
    const stored = state.cluster === null ? node.readLog() : null
    while (state.move === null) {
      await this.#store.begin(randomUuid(this.#host.random), node.clusterId)
      state = await this.#readUsable()
    }
    node.markFor(state.move.id)
    const report = await this.#upload(stored)
    while (state.cluster === null && !this.#hasReported(state)) {
      await this.#store.report(state.move!, state.revision, report)
      state = await this.#readUsable()
    }
  }

  async #upload(stored: StoredMetadata | null): Promise<NodeReport> {
    const { nodeId, directoryId } = this.#node
    if (!stored?.voters.some((voter) => isVoter(voter, this.#node))) return { nodeId, directoryId, log: null }
    const { image, voters } = stored
    const bytes = Buffer.concat(await encodeSnapshot(this.#host, withoutControllers(image), null))
    const parts = await this.#store.upload(nodeId, randomUuid(this.#host.random), bytes)
    const end = { endOffset: image.offset + 1, epoch: image.epoch }
    return { nodeId, directoryId, log: { ...end, ...parts, voters, nodeIds: nodeIdsOf(stored) } }
  }

  #hasReported({ move }: MoveState): boolean {
    return move?.reports.some(({ nodeId }) => nodeId === this.#node.nodeId) ?? false
  }

  /** A marked node gets a state with its own move. Another etcd cannot tell whether that move has ended. */
  async #read(): Promise<MoveState> {
    const state = await this.#store.read()
    const moveId = this.#node.moveMarker.readMoveId()
    if (moveId === null || moveId === state.move?.id) return state
    throw new StorageFault(this.#node.path, otherMoveText(this.#store.keys.prefix))
  }

  /** Also refuses a name that is in use, and that includes a rehearsal on copies of the directories. */
  async #readUsable(): Promise<MoveState> {
    const { path, clusterId, nodeId, moveMarker, isOnEtcd } = this.#node
    const state = await this.#read()
    const { cluster, move } = state
    if (isOnEtcd && (cluster === null || !moveMarker.exists))
      throw new StorageFault(path, 'has its metadata in etcd already')
    const refuse = (what: string): never => {
      const advice = `${moveMarker.exists ? 'go back with --undo, and ' : ''}choose an unused milena.cluster.name`
      throw new StorageFault(path, `cannot move to ${this.#store.keys.prefix} in etcd, which has ${what}: ${advice}`)
    }
    if (cluster !== null && (move === null || cluster.importedFrom !== move.id)) refuse(`cluster ${cluster.clusterId}`)
    if (move !== null && move.clusterId !== clusterId) refuse(`a move of cluster ${move.clusterId}`)
    if (this.#hasReported(state) && !moveMarker.exists) refuse(`a move from another directory of node ${nodeId}`)
    return state
  }
}

function withoutControllers(image: MetadataImage): MetadataImage {
  const kept = image.keyedRecords.edit()
  for (const [key, { type }] of image.keyedRecords) if (type === 'RegisterControllerRecord') kept.delete(key)
  return new MetadataImage({ ...image, keyedRecords: kept.finish() })
}
