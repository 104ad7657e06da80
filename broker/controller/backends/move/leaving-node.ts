// The directories of a node that leaves its KRaft quorum: what they hold, whether the node is stopped, and their move
// marker.

import { NetworkError } from '../../../../host/network.ts'
import { nodeOf } from '../../../../protocol/broker-ids.ts'
import { readMetaProperties } from '../../../../storage/directory/meta-properties.ts'
import { LOCK } from '../../../../storage/file-names.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { unsupportedFeature } from '../../../metadata/unsupported-features.ts'
import { ListenerError, parseListeners } from '../../../network/listeners.ts'
import { readStoredLog, type StoredMetadata } from '../../log/stored-log.ts'
import { partitionsOf } from '../../partitions/partition-change.ts'
import type { NodeContext } from '../backend.ts'
import { findMarker, isMarked, mark, unmark } from '../marker.ts'
import { MoveMarker } from './move-marker.ts'

type Context = Pick<NodeContext, 'host' | 'config' | 'shutdownHooks'>

export class LeavingNode {
  readonly nodeId: number
  readonly clusterId: string
  /** The directory that holds the metadata log, and its id. */
  readonly path: string
  readonly directoryId: string | null
  /** False for a node that is only a controller. */
  readonly isBroker: boolean
  readonly moveMarker: MoveMarker
  readonly #context: Context
  readonly #paths: readonly string[]
  #isLocked: boolean

  /** `isLocked`: this is the node's own start. @throws {StorageFault} unless all directories are this node's. */
  constructor(context: Context, isLocked = false) {
    this.#isLocked = isLocked
    const { host, config } = context
    this.#context = context
    this.nodeId = config.nodeId
    this.path = config.metadataDirPath
    this.moveMarker = new MoveMarker(host.disk, config)
    const controllerNames = (config.get('controller.listener.names') ?? []).map((name) => name.toUpperCase())
    this.isBroker = this.#listeners.some(({ name }) => !controllerNames.includes(name))
    this.#paths = [...new Set([this.path, ...(this.isBroker ? logDirPaths(config.get('log.dirs')) : [])])]
    const own = readMetaProperties(host.disk, this.path)
    for (const path of this.#paths) {
      const found = readMetaProperties(host.disk, path)
      if (found?.nodeId === this.nodeId && found.clusterId === own?.clusterId) continue
      const what = found === null ? 'is not formatted' : `belongs to node ${found.nodeId} of cluster ${found.clusterId}`
      throw new StorageFault(path, `${what}: set node.id, log.dirs and metadata.log.dir as the node has had them`)
    }
    this.clusterId = own!.clusterId
    this.directoryId = own!.directoryId
  }

  /** Whether the node has started on etcd, after a move or without one. */
  get isOnEtcd(): boolean {
    const { host, config } = this.#context
    return this.moveMarker.exists ? !this.moveMarker.isPending : findMarker(host.disk, config, ['etcd']) !== null
  }

  /** null on a Milena broker, which does not keep its log. @throws {StorageFault} if Milena cannot serve the log. */
  readLog(): StoredMetadata | null {
    const { host, config } = this.#context
    if (findMarker(host.disk, config, ['brokerOnly']) !== null) return null
    const stored = readStoredLog(host.disk, this.moveMarker.logPath)
    if (stored === null) {
      const advice = 'correct metadata.log.dir, or let Kafka run on this node until it has caught up'
      throw new StorageFault(this.moveMarker.logPath, `holds no metadata: ${advice}`)
    }
    const reason = unsupportedFeature(stored.image, this.isBroker && config.get('remote.log.storage.system.enable'))
    if (reason !== null) throw new StorageFault(this.path, reason)
    const hasAcls = !stored.image.acls.patterns().next().done
    if (this.isBroker && hasAcls && !config.staticValues.has('authorizer.class.name')) {
      const advice = 'set authorizer.class.name as the controllers have it, or to an empty value to allow everything'
      throw new StorageFault(this.path, `has ACLs, which these settings would not enforce: ${advice}`)
    }
    return stored
  }

  /**
   * Throws unless the node is stopped, and keeps it from starting until the shutdown hooks run. The locks alone would
   * not do: a Kafka that is broker and controller votes before it takes them, and after it has released them.
   */
  async lock(): Promise<void> {
    if (this.#isLocked) return
    const { host, shutdownHooks } = this.#context
    for (const path of this.#paths) {
      const lock = host.disk.lock(`${path}/${LOCK}`)
      shutdownHooks.push(() => lock.release())
    }
    for (const address of this.#listeners) {
      try {
        const listener = await host.network.listen(address, (connection) => connection.destroy())
        shutdownHooks.push(() => listener.close())
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        throw new ListenerError(`${error.message}: run this on the node's machine, after its process has ended`)
      }
    }
    this.#isLocked = true
  }

  /** The move marker stops Kafka, and the other markers stop every release of Milena that has the old settings. */
  markFor(moveId: string): void {
    this.moveMarker.write(moveId)
    for (const path of this.#paths) mark(this.#context.host.disk, path, 'voters')
    for (const path of this.#paths) mark(this.#context.host.disk, path, 'etcd')
  }

  unmark(): void {
    for (const path of this.#paths) unmark(this.#context.host.disk, path, 'etcd')
    for (const path of this.#paths.filter((one) => isMarked(this.#context.host.disk, one, 'voters'))) {
      unmark(this.#context.host.disk, path, 'voters')
    }
    this.moveMarker.remove()
  }

  get #listeners() {
    return parseListeners('listeners', this.#context.config.get('listeners'))
  }
}

/** Leaves out brokers that were emptied and stopped but never unregistered. */
export function nodeIdsOf({ image, voters }: StoredMetadata): number[] {
  const ids = new Set(voters.map(({ nodeId }) => nodeId))
  for (const { id, fenced } of image.brokers.values()) if (!fenced) ids.add(nodeOf(id))
  for (const { partition } of partitionsOf(image)) for (const id of partition.replicas) ids.add(nodeOf(id))
  return [...ids].sort((left, right) => left - right)
}
