// What a starting node and etcd must agree on before the node takes part.
//
//   log directories      etcd has no cluster          etcd has this cluster           etcd has another
//   empty                create, unless nodes refuse  join                            join
//   a single node's      import its metadata log      refuse: two histories           refuse
//   a member's           refuse, or restore           join; if etcd is behind,        refuse
//                                                     refuse, or restore
//   sealed for a move    wait for that move           join, if it is that move's      refuse
//
// A member that refuses offers its copy for `milena metadata recover`. It restores the metadata by itself only if the
// operator has set milena.etcd.restore.offset, or if its copy has nothing that etcd lacks.
//
// Where voters run the etcd, only they create the cluster, and never an empty one if any of them had metadata. A node
// then waits for a recovery instead of refusing, because a voter's member would end with it.
//
// An import marks the directories, writes etcd, and renames the metadata log, in this order. From the mark on the
// directory cannot start as a single node, and a start after a crash finishes the import. Another node may
// create the cluster in between, even with the same id, so etcd records whose log it began with.

import type { Disk } from '../../../host/disk.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { METADATA_COPY, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { nameOfAll } from '../../config/etcd.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import type { LogPosition } from '../../metadata/controller-channel.ts'
import { stalenessOf } from '../../metadata/history.ts'
import { MetadataImage } from '../../metadata/image.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { MetadataReplay } from '../../metadata/replay.ts'
import { unsupportedFeature } from '../../metadata/unsupported-features.ts'
import { hasMetadataLog } from '../log-check.ts'
import { encodeSnapshot } from '../snapshot-file.ts'
import type { NodeContext, NodeEndpoints, NodeStorage } from './backend.ts'
import type { EtcdClient } from './etcd/client.ts'
import { EtcdError } from './etcd/etcd-error.ts'
import { reportStale } from './etcd/stale-reports.ts'
import type { ClusterState, LogStore, Snapshot } from './etcd/store.ts'
import { survivorIds } from './etcd/survivors.ts'
import { openLocalQuorum } from './local-backend.ts'
import { findMarker, mark, unmark } from './marker.ts'
import { CONTROLLER_COPY } from './metadata-copy.ts'
import { chooseLog, type MoveRecord, missingText, otherMoveText } from './move/move-record.ts'
import type { MoveStore } from './move/move-store.ts'
import { IMPORTED_SUFFIX, Seal } from './move/seal.ts'
import { reportToVoters } from './move/to-voters.ts'
import { EtcdCopies, mayOffer, offerCopies } from './recovery/etcd-copies.ts'
import { findEtcdLog } from './recovery/etcd-log.ts'
import { recoverAtStart } from './recovery/plan.ts'
import { statesOfNode, withOwn } from './recovery/sources.ts'
import { RECOVER, type SeenMetadata } from './seen-metadata.ts'
import { hasMetadata, MOVE_TO_VOTERS } from './voters/holdings.ts'
import type { Founding } from './voters/rule.ts'

const RETRY_MS = 250
const ANNOUNCED_WITHIN_MS = 1500
const IMPORT_ADVICE = 'to import it, choose an unused milena.cluster.name and start this node before any other'
const CONTROLLER_FIRST = "this node was a broker of one controller, so start that controller's node first"
const MOVE_FIRST = "to leave Kafka's controllers, run milena cluster move-to-etcd on every node first"
const VOTERS_LACK = 'the voters lack metadata that the cluster has had'
const RESTORE = 'milena.etcd.restore.offset'

/** Whether the directories are opened as a single node's: they were never a member's, or an import is unfinished. */
export function hasOwnMetadata(disk: Disk, config: BrokerConfig): boolean {
  const seal = new Seal(disk, config)
  // A broker's directory may still have the copy of the log that Kafka kept there.
  if (seal.exists || findMarker(disk, config, ['brokerOnly']) !== null) return false
  return findMarker(disk, config) === null || hasMetadataLog(disk, seal.logPath)
}

/** How etcd has lost what this node has seen committed; null if it has not, as far as its head shows. */
export function lossIn(
  { cluster, head }: ClusterState,
  { keys }: LogStore,
  clusterId: string,
  applied: LogPosition,
): string | null {
  if (cluster === null || head === null) {
    return `etcd has no cluster at ${keys.prefix} (are milena.etcd.endpoints and milena.cluster.name right?)`
  }
  if (cluster.clusterId !== clusterId) return `${keys.prefix} in etcd now belongs to cluster ${cluster.clusterId}`
  if (head.endOffset >= applied.endOffset && head.epoch >= applied.epoch) return null
  return `the metadata log in etcd ends at offset ${head.endOffset} of epoch ${head.epoch}, so etcd was set back`
}

export const restoreAdvice = ({ description, copied }: SeenMetadata): string =>
  `${description}; ${copied === null ? '' : 'to write it back, '}${RECOVER}, and then restart this node`

function unfinished(move: MoveRecord): EtcdError {
  const { log, missingIds } = chooseLog(move, [])
  const where = log === null ? `on ${missingText(missingIds)}` : 'again on any node'
  return new EtcdError('unavailable', `the metadata has not moved yet: run milena cluster move-to-etcd ${where}`)
}

export class EtcdJoin {
  readonly #node: NodeContext
  readonly #store: LogStore
  readonly #moves: MoveStore
  readonly #client: EtcdClient
  readonly #copies: EtcdCopies
  /** Undefined on a separate etcd. */
  readonly #founding: Founding | undefined
  #isStopped = false
  #hasOffered = false
  /** When a step last failed, on the monotonic clock. */
  #outageMs = Number.NEGATIVE_INFINITY

  constructor(node: NodeContext, client: EtcdClient, store: LogStore, moves: MoveStore, founding?: Founding) {
    this.#founding = founding
    this.#client = client
    this.#copies = new EtcdCopies(client, node.config.get('milena.cluster.name'))
    this.#node = node
    this.#store = store
    this.#moves = moves
    node.shutdownHooks.push(() => {
      this.#isStopped = true
    })
  }

  /** The id for empty directories. The first node to ask creates the cluster. */
  clusterId(): Promise<string> {
    const { host, config } = this.#node
    const wanted = config.get('milena.cluster.id')
    return this.#untilSettled(async ({ cluster, head }) => {
      if (cluster === null) {
        if (head !== null) throw new EtcdError('damaged', `${this.#store.keys.cluster} in etcd is missing`)
        if (!(await this.#mayCreate(false))) return null
        const clusterId = wanted ?? this.#founding?.clusterId ?? randomUuid(host.random)
        await this.#store.create(clusterId, randomUuid(host.random), null, null)
        return null
      }
      if (wanted === null || wanted === cluster.clusterId) return { result: cluster.clusterId }
      const found = `${this.#name} has cluster ${cluster.clusterId}, but CLUSTER_ID or milena.cluster.id is ${wanted}`
      const otherName = this.#founding === undefined ? ', or choose another milena.cluster.name' : ''
      throw new RegistrationError(`${found}: correct or unset it${otherName}`)
    })
  }

  /** Throws if the node must not join. */
  async admit(storage: NodeStorage, endpoints: NodeEndpoints, seen: SeenMetadata): Promise<void> {
    const { host, config } = this.#node
    const { clusterId, directories, first, metadata } = storage
    const store = this.#store
    const paths = directories.map(({ path }) => path)
    await this.#finishMove(storage)
    const applied = seen.applied ?? { endOffset: 0, epoch: 0 }
    const ownLog = metadata === null ? null : `${metadata.path}/${METADATA_LOG}`
    const isImport = ownLog !== null && hasMetadataLog(host.disk, ownLog)
    const isOfVoters = this.#founding !== undefined
    const kinds = isOfVoters ? (['voters', 'etcd'] as const) : (['etcd'] as const)
    const markAll = () => {
      for (const kind of kinds) for (const path of paths) mark(host.disk, path, kind)
    }
    const wasMarked = findMarker(host.disk, config, kinds) !== null
    const wasUsed = isOfVoters ? hasMetadata(host.disk, config) : isImport || metadata === null
    // A further core follows its node's first broker, which has passed this check.
    const isFromKraft = !wasMarked && wasUsed && !config.role.isFurtherCore
    const ownId = isImport ? metadata!.directoryId : undefined
    let imported: Snapshot | undefined
    await this.#untilSettled(async (state) => {
      const { cluster, head } = state
      const create = async (snapshot: Snapshot | null) => {
        // The snapshot may have a tiered topic. If it has none, the controller's first append removes the mark.
        const isTiered = snapshot !== null && config.get('remote.log.storage.system.enable')
        await store.create(clusterId, randomUuid(host.random), snapshot, null, { importedFrom: ownId, isTiered })
        return null
      }
      if (isFromKraft && cluster?.clusterId === clusterId && (await this.#hasMoved())) {
        const found = `has taken no part in the move to ${store.keys.prefix} in etcd`
        throw new StorageFault(first.path, `${found}: run milena cluster move-to-etcd on this node first`)
      }
      // Under Kafka's controllers a broker keeps no copy by which it could notice that this cluster began empty.
      const isUnrelated = isFromKraft && seen.applied === null && this.#founding?.holderIds.length === 0
      if (isUnrelated && cluster?.clusterId === clusterId) {
        const found = 'has served with other controllers, but these voters have begun without any metadata'
        throw new StorageFault(first.path, `${found}: give them those controllers' directories, ${MOVE_TO_VOTERS}`)
      }
      // A write of this import that is still in flight cannot succeed any more.
      const isOvertaken = isImport && cluster !== null && cluster.importedFrom !== ownId
      if (isOvertaken && imported !== undefined && !wasMarked) {
        for (const kind of kinds) for (const path of paths) unmark(host.disk, path, kind)
      }
      const wasMember = wasMarked && mayOffer(seen, store.keys)
      if (cluster !== null && cluster.clusterId !== clusterId) {
        if (wasMember) await reportStale(this.#client, store.keys, config.nodeId, clusterId)
        throw this.#foreign(storage, cluster.clusterId, isImport)
      }
      if (cluster === null && head === null && (metadata !== null || (isOfVoters && !wasMarked))) {
        if (!(await this.#mayCreate(isImport))) return null
        if (isImport) imported ??= await this.#readOwnLog(storage, endpoints, seen)
        if (isImport) markAll()
        return create(imported ?? null)
      }
      if (isOvertaken || (isImport && !wasMarked && imported === undefined)) {
        const found = `has its own metadata log, and etcd has another of the same cluster at ${store.keys.prefix}`
        const advice = isOvertaken ? IMPORT_ADVICE : 'is it a copy from before the import? Use an empty directory'
        throw new StorageFault(first.path, `${found}: ${advice}`)
      }
      const loss = lossIn(state, store, clusterId, applied)
      const mayBeRolledBack = seen.applied !== null && (loss !== null || seen.copied === null)
      if (mayBeRolledBack && (await this.#restores(storage, seen, loss !== null))) return { result: null }
      if (loss === null) await this.#awaitRecovery(state, seen)
      // Another node may have restored the log meanwhile.
      if (loss === null || lossIn(await store.readState(), store, clusterId, applied) === null) return { result: null }
      if (wasMember && !(isOfVoters && this.#hasOffered)) {
        if (cluster !== null) await reportStale(this.#client, store.keys, config.nodeId, clusterId)
        await offerCopies(host, config, this.#client)
        this.#hasOffered = true
      }
      if (isOfVoters) throw new EtcdError('unavailable', `${VOTERS_LACK}; ${seen.description}: ${RECOVER}`)
      const otherwise = isFromKraft && seen.copied === null ? MOVE_FIRST : restoreAdvice(seen)
      const advice = seen.applied?.controllers === undefined ? otherwise : CONTROLLER_FIRST
      throw new StorageFault(first.path, `belongs to cluster ${clusterId}, but ${loss}: ${advice}`)
    })
    markAll()
    if (isImport) {
      const ownCopy = `${first.path}/${CONTROLLER_COPY}`
      if (host.disk.exists(ownCopy)) host.disk.rename(ownCopy, `${first.path}/${METADATA_COPY}`)
      host.disk.rename(ownLog, ownLog + IMPORTED_SUFFIX)
      host.disk.syncDirectory(metadata!.path)
      host.logger.info('the metadata has moved to etcd', { prefix: store.keys.prefix, old: ownLog + IMPORTED_SUFFIX })
    }
  }

  /** A node that has seen nothing newer itself must not begin to serve a log that others have shown to be old. */
  async #awaitRecovery({ cluster, leader }: ClusterState, seen: SeenMetadata): Promise<void> {
    const offered = leader === null ? await this.#copies.positions() : []
    if (offered.length === 0) return
    const { host, config } = this.#node
    const { keys } = this.#store
    // The log may have been recovered, and have grown, since the first read.
    const state = await this.#store.readState()
    const { clusterId } = cluster!
    const ahead = offered.find((one) => one.clusterId === clusterId && lossIn(state, this.#store, clusterId, one))
    if (ahead === undefined) return
    if (mayOffer(seen, keys) && !this.#hasOffered) await offerCopies(host, config, this.#client)
    this.#hasOffered = true
    throw new EtcdError('unavailable', `broker ${ahead.brokerId} has newer metadata than ${keys.prefix}: ${RECOVER}`)
  }

  /** Whether the log in etcd has been restored. `isBehind`: its head already shows that it was set back. */
  async #restores({ clusterId, first }: NodeStorage, seen: SeenMetadata, isBehind: boolean): Promise<boolean> {
    const { config, hostOf } = this.#node
    const host = hostOf('metadata')
    const options = { host, client: this.#client, store: this.#store, clusterId, directory: first.path }
    const log = await findEtcdLog(options).catch((error: unknown) => {
      // A busy controller may interrupt every read. The broker still compares the histories when it fetches the log.
      if (isBehind || !(error instanceof EtcdError)) throw error
      return null
    })
    if (log === null || log.otherClusterId !== null) return false
    const staleness = log.image === null ? 'newer copy' : stalenessOf(log.image, seen)
    const isAsked = config.get(RESTORE) === seen.copied?.endOffset
    if (staleness === null || (staleness === 'newer copy' && !isAsked)) return false
    const { states } = await this.#copies.read(clusterId)
    await recoverAtStart(host, log, withOwn(states, statesOfNode(host, config)))
    return true
  }

  /** A node that is sealed joins only the cluster that its own move has created. */
  async #finishMove({ first }: NodeStorage): Promise<void> {
    const seal = new Seal(this.#node.host.disk, this.#node.config)
    if (!seal.isPending) return
    const moveId = seal.readMoveId()
    await this.#untilSettled(async () => {
      if (this.#founding !== undefined) return { result: await reportToVoters(this.#node, this.#moves) }
      const { cluster, move } = await this.#moves.read()
      if (cluster?.importedFrom === moveId) return { result: null }
      if (cluster === null && move?.id === moveId) throw unfinished(move)
      throw new StorageFault(first.path, otherMoveText(this.#store.keys.prefix))
    })
    seal.setLogAside()
  }

  async #hasMoved(): Promise<boolean> {
    const { cluster, move } = await this.#moves.read()
    return move !== null && cluster?.importedFrom === move.id
  }

  /** False after a pause: running nodes have not had the time to announce themselves in an etcd that is just back. */
  async #mayCreate(isImport: boolean): Promise<boolean> {
    const { config, host } = this.#node
    const { holderIds = [] } = this.#founding ?? {}
    if (holderIds.length > 0 && !isImport) {
      throw new EtcdError(
        'unavailable',
        `the metadata has yet to come from ${missingText(holderIds)}; see the log there`,
      )
    }
    if (config.role.isBrokerOnly) throw new EtcdError('unavailable', 'the voters have not created the cluster yet')
    // The service deletes an instance's keys in order to restore it. A broker that still announces itself, or offers
    // its copy, belongs to the cluster that the restore replaces.
    if (config.get('milena.remote.instance') !== null && config.get('milena.remote.restore')) return true
    const { clock, timers } = host
    const { keys } = this.#store
    const lost = `${this.#name} has lost the cluster at ${keys.prefix}`
    const ids = await survivorIds(this.#client, keys)
    if (ids.length > 0)
      throw new EtcdError('unavailable', `${lost}, whose nodes ${ids.join(', ')} still run: ${RECOVER}`)
    const offeringIds = (await this.#copies.positions()).map(({ brokerId }) => brokerId)
    if (offeringIds.length > 0) {
      const advice = `${RECOVER}, or choose another milena.cluster.name for a new cluster`
      throw new EtcdError('unavailable', `${lost}, of which brokers ${offeringIds.join(', ')} have copies: ${advice}`)
    }
    const { cluster, move } = await this.#moves.read()
    if (cluster === null && move !== null && move.reports.length > 0) throw unfinished(move)
    if (clock.monotonic() - this.#outageMs >= ANNOUNCED_WITHIN_MS) return true
    await sleep(timers, RETRY_MS)
    return false
  }

  #foreign({ first, clusterId }: NodeStorage, theirs: string, isImport: boolean): StorageFault {
    if (this.#founding !== undefined) {
      const advice = `check controller.quorum.voters and the voters' disks; if they have lost this cluster, ${RECOVER}`
      return new StorageFault(first.path, `belongs to cluster ${clusterId}, but the voters have ${theirs}: ${advice}`)
    }
    const found = `belongs to cluster ${clusterId}, but ${this.#store.keys.prefix} in etcd has cluster ${theirs}`
    const advice = isImport
      ? IMPORT_ADVICE
      : `correct milena.etcd.endpoints or milena.cluster.name; if etcd has lost this cluster, ${RECOVER}`
    return new StorageFault(first.path, `${found}: ${advice}`)
  }

  /** The whole metadata log as a snapshot. Closing the log fsyncs it. */
  async #readOwnLog(storage: NodeStorage, endpoints: NodeEndpoints, seen: SeenMetadata): Promise<Snapshot> {
    const quorum = openLocalQuorum(this.#node, storage, endpoints)
    const replay = new MetadataReplay(MetadataImage.empty)
    try {
      const latest = quorum.latestSnapshot
      if (latest !== null) replay.addSnapshot(quorum.readSnapshot(latest)!, latest)
      await new Promise<void>((resolve, reject) => {
        quorum.listener = {
          onCommit: () => (quorum.highWatermark === quorum.logEndOffset ? resolve() : undefined),
          onFailed: (error) => reject(new StorageFault(storage.metadata!.path, `cannot be written: ${error.message}`)),
        }
      })
      quorum.replay(Math.max(quorum.logStartOffset, latest?.endOffset ?? 0), (batches) => replay.addBatches(batches))
    } finally {
      quorum.close()
    }
    const { image } = replay.publish()
    if (!seen.accepts(image)) {
      const setting = this.#founding === undefined ? 'milena.etcd.endpoints' : 'the other voters'
      const advice = `start the node once without ${setting}, which recovers it`
      throw new StorageFault(storage.metadata!.path, `has a metadata log that was set back: ${advice}`)
    }
    const hasTiering = this.#node.config.get('remote.log.storage.system.enable')
    const reason = image.metadataVersion === 0 ? null : unsupportedFeature(image, hasTiering)
    if (reason !== null) throw new StorageFault(storage.metadata!.path, reason)
    const bytes = Buffer.concat(await encodeSnapshot(this.#node.host, image, null))
    return { endOffset: image.offset + 1, epoch: image.epoch, bytes }
  }

  get #name(): string {
    return nameOfAll(this.#client.endpoints)
  }

  /** Calls `step` with the state of etcd until it has a result. Waits for ever while etcd is down or full. */
  #untilSettled<Result>(step: (state: ClusterState) => Promise<{ result: Result } | null>): Promise<Result> {
    const host = this.#node.hostOf('metadata')
    const outage = new OutageLog(host, { failing: `waiting for ${this.#name}`, recovered: `${this.#name} was reached` })
    const run = async (): Promise<Result> => {
      for (;;) {
        try {
          const outcome = await step(await this.#store.readState())
          outage.succeeded()
          if (outcome !== null) return outcome.result
        } catch (error) {
          if (!(error instanceof EtcdError) || this.#isStopped) throw error
          if (error.reason === 'refused' || error.reason === 'damaged') throw new RegistrationError(error.message)
          outage.failed(error.message)
          this.#outageMs = host.clock.monotonic()
          await sleep(host.timers, RETRY_MS)
        }
      }
    }
    return this.#node.startup.wait(this.#name, () => outage.problem, run())
  }
}
