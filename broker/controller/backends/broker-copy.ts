// The copy of the metadata (backends/metadata-copy.ts) on the brokers of one Milena controller. By it a broker refuses
// a controller that has lost committed records, also after its own restart, and tells it so (probation.ts). From it a
// new controller takes up the cluster.

import { every } from '../../../host/scheduling/every.ts'
import { claimDirectory } from '../../../storage/directory/claimed-directory.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'
import { METADATA_COPY, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { controllersOf } from '../../config/controllers.ts'
import { NotCommitted, OtherLog } from '../../metadata/controller-channel.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type LogMark, MetadataLost, MetadataObserver } from '../../metadata/observer.ts'
import type { RemoteChannel } from '../../network/peers/remote-channel.ts'
import { hasMetadataLog } from '../log-check.ts'
import { snapshotFileName, writeSnapshotFile } from '../snapshot-file.ts'
import type { MetadataCopy, NodeContext, NodeStorage } from './backend.ts'
import { type CopyMark, CopyWriter, readCopy } from './metadata-copy.ts'

const OBJECTION_INTERVAL_MS = 200

export class BrokerCopy implements MetadataCopy {
  readonly since: CopyMark | null
  readonly #node: NodeContext
  readonly #channel: RemoteChannel
  readonly #storage: NodeStorage
  readonly #controllers: string
  /** This broker has had metadata from the configured addresses. A broker with a wrong one must stop no controller. */
  #hasFollowed: boolean

  constructor(node: NodeContext, channel: RemoteChannel, storage: NodeStorage) {
    this.#node = node
    this.#channel = channel
    this.#storage = storage
    const addresses = controllersOf(node.properties).map(({ host, port }) => `${host}:${port}`)
    this.#controllers = addresses.join()
    const paths = storage.directories.map(({ path }) => path)
    this.since = readCopy(node.hostOf('metadata'), paths)?.mark ?? null
    this.#hasFollowed = this.since?.controllers === this.#controllers
  }

  readonly lossAdvice = ({ endOffset }: LogMark): string => {
    if (this.#channel.isKafka && this.since === null) return 'restore the newer log, or restart to accept this one'
    const copy = `this broker's ${METADATA_COPY} ends at offset ${endOffset}`
    return `${copy}; see "Losing the controller's disk" in docs/guides/backup-and-upgrade.md`
  }

  start(metadata: MetadataLoader): void {
    const { hostOf, shutdownHooks } = this.#node
    const { clusterId, first } = this.#storage
    const host = hostOf('metadata')
    const writer = new CopyWriter(host, first.path)
    // Kafka's controllers keep their own replicas of the log.
    metadata.subscribe((image) => {
      this.#hasFollowed = true
      if (!this.#channel.isKafka) writer.update(image, { ...metadata.mark, clusterId, controllers: this.#controllers })
    })
    let objection: Promise<void> | null = null
    const objectIfLost = (): Promise<void> | null => {
      if (!metadata.isLogLost || this.#channel.isKafka || !this.#hasFollowed) return null
      objection ??= this.#objectIfLacking(metadata.mark).finally(() => {
        objection = null
      })
      return objection
    }
    const timer = every(host.timers, OBJECTION_INTERVAL_MS, () => void objectIfLost())
    shutdownHooks.push(async () => {
      timer.cancel()
      await Promise.all([objectIfLost(), writer.flush()])
    })
  }

  /** For a controller of another cluster. Resolves to advice, or to null if this broker never followed that address. */
  async objectIfFollowed(): Promise<string | null> {
    if (this.since === null || !this.#hasFollowed) return null
    await this.#channel.object(this.#storage.clusterId)
    return this.lossAdvice(this.since)
  }

  /** Compares before each objection, because the controller may have been restarted on the right log since. */
  async #objectIfLacking(mark: LogMark): Promise<void> {
    try {
      await new MetadataObserver(this.#channel, mark).verify()
    } catch (error) {
      const isLacking = error instanceof MetadataLost || error instanceof OtherLog
      if (isLacking) await this.#channel.object(this.#storage.clusterId)
      else if (!(error instanceof NotCommitted)) throw error
    }
  }
}

/** Makes the copy that an operator has put into a controller's directory the snapshot with which its log begins. */
export async function restoreFromCopy({ hostOf, nodeId }: NodeContext, path: string) {
  const host = hostOf('metadata')
  const { disk, logger } = host
  const [file, directory] = [`${path}/${METADATA_COPY}`, `${path}/${METADATA_LOG}`]
  const copy = readCopy(host, [path])
  const clusterId = copy?.mark.clusterId
  if (copy === null || clusterId === undefined) {
    throw new StorageFault(file, "is damaged, or is not from a broker of one controller: use another broker's copy")
  }
  const ownId = readMetaProperties(disk, path)?.clusterId ?? clusterId
  if (ownId !== clusterId) {
    throw new StorageFault(file, `is of cluster ${clusterId}, but its directory is of ${ownId}: use an empty directory`)
  }
  const name = snapshotFileName(copy.mark)
  // An earlier start may have written the snapshot and then crashed.
  if (!disk.exists(`${directory}/${name}`)) {
    if (hasMetadataLog(disk, directory)) {
      throw new StorageFault(file, `lies beside a metadata log: move ${directory} away to restore from the copy`)
    }
    logger.warn("restoring the metadata from a broker's copy", { clusterId, endOffset: copy.mark.endOffset })
    const { lock } = claimDirectory(host, path, { clusterId, nodeId })
    await new Promise<void>((resolve, reject) => {
      disk.makeDirectory(directory)
      writeSnapshotFile(disk, directory, name, [copy.snapshot], (error) => (error === null ? resolve() : reject(error)))
    }).finally(() => lock.release())
    disk.syncDirectory(path)
  }
  const removeCopy = (): void => {
    disk.remove(file)
    disk.syncDirectory(path)
  }
  return { clusterId, removeCopy }
}
