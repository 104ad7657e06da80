// Reads the state of etcd for the rule of a start (start/etcd-cases.ts), and takes the steps that the rule returns.
//
// An import marks the directories, writes etcd, and renames the metadata log, in this order. From the mark on the
// directory cannot start as a single node, and a start after a crash finishes the import. Another node may
// create the cluster in between, even with the same id, so etcd records whose log it began with.

import { randomUuid } from '../../../host/random/random-uuid.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { METADATA_COPY, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { nameOfAll } from '../../config/etcd.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import type { LogPosition } from '../../metadata/controller-channel.ts'
import { stalenessOf } from '../../metadata/history.ts'
import { MetadataImage } from '../../metadata/image.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { MetadataReplay } from '../../metadata/replay.ts'
import { unsupportedFeature } from '../../metadata/unsupported-features.ts'
import { hasMetadataLog } from '../log/log-check.ts'
import { encodeSnapshot } from '../log/snapshot-file.ts'
import type { NodeContext, NodeEndpoints, NodeStorage } from './backend.ts'
import type { EtcdClient } from './etcd/client.ts'
import { EtcdError } from './etcd/etcd-error.ts'
import { reportStale } from './etcd/stale-reports.ts'
import type { ClusterState, LogStore, Snapshot } from './etcd/store.ts'
import { survivorIds } from './etcd/survivors.ts'
import { openLocalQuorum } from './local-backend.ts'
import { mark, unmark } from './marker.ts'
import { CONTROLLER_COPY } from './metadata-copy.ts'
import { IMPORTED_SUFFIX, MoveMarker } from './move/move-marker.ts'
import { chooseLog, missingText } from './move/move-record.ts'
import type { MoveStore } from './move/move-store.ts'
import { reportToVoters } from './move/to-voters.ts'
import { EtcdCopies, mayOffer, offerCopies } from './recovery/etcd-copies.ts'
import { findEtcdLog } from './recovery/etcd-log.ts'
import { recoverAtStart } from './recovery/plan.ts'
import { statesOfNode, withOwn } from './recovery/sources.ts'
import type { SeenMetadata } from './seen-metadata.ts'
import { refusalError } from './start/case.ts'
import { readUse } from './start/directories.ts'
import { isOvertaken, wasMarked } from './start/etcd-cases.ts'
import type { Etcd, History, NodeFacts, OpenedOnEtcd } from './start/facts.ts'
import { decideStart, type StartStep } from './start/rule.ts'
import type { BootstrapRecord } from './voters/rule.ts'

const RETRY_MS = 250
const ANNOUNCED_WITHIN_MS = 1500
const RESTORE = 'milena.etcd.restore.offset'

/** How etcd has lost what this node has seen committed; null if it has not, as far as its head shows. */
export function lossIn(
  { cluster, head }: ClusterState,
  { keys }: LogStore,
  clusterId: string,
  applied: LogPosition,
): string | null {
  if (cluster === null || head === null) {
    return `etcd has no cluster at ${keys.prefix}`
  }
  if (cluster.clusterId !== clusterId) return `${keys.prefix} in etcd now belongs to cluster ${cluster.clusterId}`
  if (head.endOffset >= applied.endOffset && head.epoch >= applied.epoch) return null
  return `the metadata log in etcd ends at offset ${head.endOffset} of epoch ${head.epoch}, so etcd was rolled back`
}

export interface EtcdJoinOptions {
  readonly node: NodeContext
  readonly facts: NodeFacts
  readonly client: EtcdClient
  readonly store: LogStore
  readonly moves: MoveStore
  /** null for an instance's broker. */
  readonly bootstrap: BootstrapRecord | null
}

type EtcdLog = Awaited<ReturnType<typeof findEtcdLog>>

export class EtcdJoin {
  readonly #node: NodeContext
  readonly #store: LogStore
  readonly #moves: MoveStore
  readonly #client: EtcdClient
  readonly #copies: EtcdCopies
  readonly #bootstrap: BootstrapRecord | null
  #facts: NodeFacts
  #isStopped = false
  #hasOffered = false
  /** When a step last failed, on the monotonic clock. */
  #outageMs = Number.NEGATIVE_INFINITY

  constructor({ node, facts, client, store, moves, bootstrap }: EtcdJoinOptions) {
    this.#bootstrap = bootstrap
    this.#facts = facts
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
    const { random } = this.#node.host
    return this.#untilSettled(async (state) => {
      const step = decideStart(this.#facts, await this.#read(state, null))
      if (step.action === 'join') return { result: state.cluster!.clusterId }
      if (step.action !== 'create') return this.#waitOrRefuse(step)
      const clusterId = this.#facts.settings.clusterId ?? this.#bootstrap?.clusterId ?? randomUuid(random)
      await this.#store.create(clusterId, randomUuid(random), null, null)
      return null
    })
  }

  /** Throws if the node must not join. */
  async admit(storage: NodeStorage, endpoints: NodeEndpoints, seen: SeenMetadata): Promise<void> {
    const { host, config } = this.#node
    const { clusterId } = storage
    let opened = this.#readOpened(storage, seen)
    let imported: Snapshot | null = null
    await this.#untilSettled(async (state) => {
      const etcd = await this.#read(state, { ...opened, hasBegunImport: imported !== null })
      const { step, log } = await this.#decide(state, etcd, seen)
      if (step.action === 'join') return { result: null }
      if (step.action === 'move') {
        await reportToVoters(this.#node, this.#moves)
        new MoveMarker(host.disk, config).setLogAside()
        opened = this.#readOpened(storage, seen)
        return null
      }
      if (step.name === 'restorable') {
        const { states } = await this.#copies.read(clusterId)
        const metadataHost = this.#node.hostOf('metadata')
        await recoverAtStart(metadataHost, log!, withOwn(states, statesOfNode(metadataHost, config)))
        return { result: null }
      }
      if (step.action === 'wait' || step.action === 'refuse') {
        // A write of this import that is still in flight cannot succeed any more.
        if (isOvertaken(etcd) && imported !== null && !wasMarked(this.#facts, etcd)) this.#markAll(storage, unmark)
        await this.#tellOthers(step, etcd, seen)
        return this.#waitOrRefuse(step)
      }
      if (step.action === 'import') {
        imported ??= await this.#readOwnLog(storage, endpoints, seen)
        this.#markAll(storage)
      }
      const origin = { importedFrom: opened.importId ?? undefined }
      await this.#store.create(clusterId, randomUuid(host.random), imported, null, origin)
      return null
    })
    this.#markAll(storage)
    if (opened.importId !== null) this.#setOwnLogAside(storage)
  }

  /** Also renews the facts about the directories, which a move changes. */
  #readOpened({ clusterId, first, metadata }: NodeStorage, seen: SeenMetadata): OpenedOnEtcd {
    const { host, config } = this.#node
    this.#facts = { ...this.#facts, directories: { ...this.#facts.directories, ...readUse(host.disk, config) } }
    const moveMarker = new MoveMarker(host.disk, config)
    const hasLog = metadata !== null && hasMetadataLog(host.disk, `${metadata.path}/${METADATA_LOG}`)
    return {
      path: first.path,
      clusterId,
      isSingle: metadata !== null,
      importId: hasLog ? metadata.directoryId : null,
      hasBegunImport: false,
      markedFor: moveMarker.isPending ? moveMarker.readMoveId() : null,
      lastSource: seen.applied && (seen.applied.controllers === undefined ? 'other' : 'one controller'),
      copyEndOffset: seen.copied?.endOffset ?? null,
    }
  }

  /** The ordinary restart of a member needs no further request. */
  async #read({ cluster, head }: ClusterState, opened: OpenedOnEtcd | null): Promise<Etcd> {
    const { keys } = this.#store
    const isEmpty = cluster === null && head === null
    const isFirstJoin = opened !== null && cluster !== null && this.#facts.directories.markers.etcd === undefined
    const asksMove = isEmpty || isFirstJoin || Boolean(opened?.markedFor)
    return {
      kind: 'etcd',
      name: this.#name,
      prefix: keys.prefix,
      idsWithMetadata: this.#bootstrap?.idsWithMetadata ?? null,
      cluster,
      hasLog: head !== null,
      survivorIds: isEmpty ? await survivorIds(this.#client, keys) : [],
      offeringIds: isEmpty ? (await this.#copies.positions()).map(({ brokerId }) => String(brokerId)) : [],
      move: asksMove ? await this.#readMove() : null,
      isJustBack: this.#node.host.clock.monotonic() - this.#outageMs < ANNOUNCED_WITHIN_MS,
      opened,
      history: null,
    }
  }

  async #readMove(): Promise<Etcd['move']> {
    const { cluster, move } = await this.#moves.read()
    if (move === null) return null
    const { log, missingIds } = chooseLog(move, [])
    const isUnderWay = cluster === null && move.reports.length > 0
    return { id: move.id, isUnderWay, awaited: log === null ? missingText(missingIds) : null }
  }

  /** `log` is the log in etcd, if the step is to restore it. */
  async #decide(
    state: ClusterState,
    etcd: Etcd,
    seen: SeenMetadata,
  ): Promise<{ step: StartStep; log: EtcdLog | null }> {
    const first = decideStart(this.#facts, etcd)
    if (first.action !== 'read') return { step: first, log: null }
    const opened = etcd.opened!
    const applied = seen.applied ?? { endOffset: 0, epoch: 0 }
    const lossOf = (found: ClusterState) => lossIn(found, this.#store, opened.clusterId, applied)
    const loss = lossOf(state)
    const mayBeRolledBack = seen.applied !== null && (loss !== null || seen.copied === null)
    const log = mayBeRolledBack ? await this.#findRestorable(opened, seen, loss !== null) : null
    let history: History = { is: 'current' }
    if (log !== null) history = { is: 'restorable' }
    else if (loss === null) history = await this.#compareWithOffers(state)
    // Another node may have restored the log meanwhile.
    else if (lossOf(await this.#store.readState()) !== null) history = { is: 'behind this node', loss }
    return { step: decideStart(this.#facts, { ...etcd, history }), log }
  }

  /** A node that has seen nothing newer itself must not begin to serve a log that others have shown to be old. */
  async #compareWithOffers({ cluster, leader }: ClusterState): Promise<History> {
    const offered = leader === null ? await this.#copies.positions() : []
    if (offered.length === 0) return { is: 'current' }
    // The log may have been recovered, and have grown, since the first read.
    const state = await this.#store.readState()
    const { clusterId } = cluster!
    const ahead = offered.find((one) => one.clusterId === clusterId && lossIn(state, this.#store, clusterId, one))
    return ahead === undefined ? { is: 'current' } : { is: 'behind another node', brokerId: ahead.brokerId }
  }

  /** The log in etcd, if this node may restore it. `isBehind`: its head already shows that it was rolled back. */
  async #findRestorable({ clusterId, path }: OpenedOnEtcd, seen: SeenMetadata, isBehind: boolean) {
    const { config, hostOf } = this.#node
    const options = { host: hostOf('metadata'), client: this.#client, store: this.#store, clusterId, directory: path }
    const log = await findEtcdLog(options).catch((error: unknown) => {
      // A busy controller may interrupt every read. The broker still compares the histories when it fetches the log.
      if (isBehind || !(error instanceof EtcdError)) throw error
      return null
    })
    if (log === null || log.otherClusterId !== null) return null
    const staleness = log.image === null ? 'newer copy' : stalenessOf(log.image, seen)
    const isAsked = config.get(RESTORE) === seen.copied?.endOffset
    return staleness === null || (staleness === 'newer copy' && !isAsked) ? null : log
  }

  /** A member that stays out reports stale metadata to the running nodes, and offers its copy for a recovery. */
  async #tellOthers({ name }: StartStep, etcd: Etcd, seen: SeenMetadata): Promise<void> {
    const { host, config } = this.#node
    const { keys } = this.#store
    if (!mayOffer(seen, this.#client, keys)) return
    const wasMember = wasMarked(this.#facts, etcd)
    const awaitsVoters = name === 'voters behind' || name === 'awaited etcd'
    const hasLost = wasMember && (name === 'etcd behind' || (awaitsVoters && !this.#hasOffered))
    if ((hasLost && etcd.cluster !== null) || (wasMember && name === 'other cluster')) {
      await reportStale(this.#client, keys, config.nodeId, etcd.opened!.clusterId)
    }
    if (hasLost || (name === 'behind another node' && !this.#hasOffered)) {
      await offerCopies(host, config, this.#client)
      this.#hasOffered = true
    }
  }

  /** `#untilSettled` logs the reason for a wait, and tries again. */
  async #waitOrRefuse(step: StartStep): Promise<null> {
    if (step.action === 'refuse') throw refusalError(step)
    // A failed step would count as another outage, and this wait would never end.
    if (step.name !== 'just back') throw new EtcdError('unavailable', step.message)
    await sleep(this.#node.host.timers, RETRY_MS)
    return null
  }

  #markAll({ directories }: NodeStorage, change = mark): void {
    const kinds = this.#bootstrap === null ? (['etcd'] as const) : (['voters', 'etcd'] as const)
    for (const kind of kinds) for (const { path } of directories) change(this.#node.host.disk, path, kind)
  }

  #setOwnLogAside({ first, metadata }: NodeStorage): void {
    const { disk, logger } = this.#node.host
    const ownLog = `${metadata!.path}/${METADATA_LOG}`
    const ownCopy = `${first.path}/${CONTROLLER_COPY}`
    if (disk.exists(ownCopy)) disk.rename(ownCopy, `${first.path}/${METADATA_COPY}`)
    disk.rename(ownLog, ownLog + IMPORTED_SUFFIX)
    disk.syncDirectory(metadata!.path)
    logger.info('the metadata has moved to etcd', { prefix: this.#store.keys.prefix, old: ownLog + IMPORTED_SUFFIX })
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
      const advice = 'start the node once without the other voters, which recovers it'
      throw new StorageFault(storage.metadata!.path, `has a metadata log that was rolled back: ${advice}`)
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
