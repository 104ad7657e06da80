// The two halves of a move from KRaft (move.ts). The voters' etcd exists only while the nodes run, so the command only
// marks a node, and the node's start reports its log. These files lie beside the move marker:
//
//   milena-without    the ids of the nodes that the move does not wait for, separated by commas
//   milena-reported   the voters may have this node's report, so the move marker has to stay

import type { Host } from '../../../../host/host.ts'
import { readTextFile, replaceFile } from '../../../../storage/checkpoint.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import type { NodeContext } from '../backend.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { findQuorumDirectory } from '../marker.ts'
import { LeavingNode, nodeIdsOf } from './leaving-node.ts'
import { type MoveProgress, moveIdOf, readOwnMove, reportAndImport } from './move.ts'
import { REPORTED } from './move-marker.ts'
import { missingText } from './move-record.ts'
import type { MoveStore } from './move-store.ts'

const WITHOUT = 'milena-without'

/** The command's part. Every method throws StorageFault, DiskError or ListenerError. */
export class MoveToVoters {
  readonly #host: Host
  readonly #config: BrokerConfig
  readonly #node: LeavingNode

  constructor(host: Host, config: BrokerConfig, node: LeavingNode) {
    this.#host = host
    this.#config = config
    this.#node = node
    refuseOtherMove(node)
  }

  /** The command cannot know which of the other nodes are marked, so it names them all. */
  check(): MoveProgress {
    const node = this.#node
    if (node.isOnEtcd) {
      if (node.moveMarker.exists) return { state: 'moved', missingIds: [] }
      throw new StorageFault(node.path, 'has no metadata log that could move')
    }
    const stored = node.readLog()
    const ids = stored === null ? [] : nodeIdsOf(stored)
    if (!node.moveMarker.exists) return { state: 'unchanged', missingIds: ids }
    return { state: 'sealed', missingIds: ids.filter((id) => id !== node.nodeId) }
  }

  async run(lostIds: readonly number[]): Promise<MoveProgress> {
    const node = this.#node
    // A marked node needs no lock, which its waiting start may hold.
    if (!node.moveMarker.exists) await node.lock()
    if (this.check().state === 'moved') return this.check()
    node.markFor(moveIdOf(node))
    replaceFile(this.#host.disk, node.moveMarker.logPath, WITHOUT, lostIds.join())
    return { state: 'sealed', missingIds: this.check().missingIds.filter((id) => !lostIds.includes(id)) }
  }

  async undo(): Promise<MoveProgress> {
    const { disk } = this.#host
    const node = this.#node
    await node.lock()
    if (node.isOnEtcd || disk.exists(`${node.moveMarker.logPath}/${REPORTED}`)) {
      throw new StorageFault(node.path, 'cannot go back: the voters have formed their quorum')
    }
    // Kafka refuses a folder that is no partition.
    const quorumPath = findQuorumDirectory(disk, this.#config)
    if (quorumPath !== null) disk.removeDirectory(quorumPath)
    disk.remove(`${node.moveMarker.logPath}/${WITHOUT}`)
    if (node.moveMarker.exists) node.unmark()
    return { state: 'unchanged', missingIds: [] }
  }
}

/** The start's part. Rejects with EtcdError until the metadata has moved, and with StorageFault. */
export async function reportToVoters(context: NodeContext, store: MoveStore): Promise<null> {
  const { host } = context
  const node = new LeavingNode(context, true)
  const { logPath } = node.moveMarker
  refuseOtherMove(node)
  if ((await store.read()).move === null) await store.begin(moveIdOf(node), node.clusterId)
  await readOwnMove(node, store)
  if (!host.disk.exists(`${logPath}/${REPORTED}`)) replaceFile(host.disk, logPath, REPORTED, '')
  const lostIds = (readTextFile(host.disk, `${logPath}/${WITHOUT}`)?.match(/\d+/g) ?? []).map(Number)
  const { state, missingIds } = await reportAndImport(host, node, store, lostIds)
  if (state === 'moved') return null
  const advice = 'run milena cluster move-from-kraft there, and then start Milena'
  throw new EtcdError('unavailable', `the move of the metadata waits for ${missingText(missingIds)}: ${advice}`)
}

function refuseOtherMove(node: LeavingNode): void {
  if ((node.moveMarker.readMoveId() ?? moveIdOf(node)) === moveIdOf(node)) return
  throw new StorageFault(
    node.path,
    'is marked for a move to a separate etcd: finish or undo that move with release 0.8',
  )
}
