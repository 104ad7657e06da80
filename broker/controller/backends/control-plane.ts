// The broker's side of the control plane, for every metadata backend: the image that it follows, and its
// membership in the cluster. The assembly calls `loadMetadata`, `register` and `unfence` in this order.
//
// A broker among others stays fenced until its logs are recovered and its listeners serve, and at a stop it hands over
// its partitions while it still serves. A single node has nobody to wait for: it is unfenced first and closes its
// listeners first, so that its clients never see it fenced.

import { GROUPS_CLAIM } from '../../../protocol/acl.ts'
import { heartbeatIntervalMs } from '../../config/session-timing.ts'
import { BrokerLifecycle, RegistrationError } from '../../metadata/broker-lifecycle.ts'
import { type ControllerChannel, NotCommitted } from '../../metadata/controller-channel.ts'
import { MetadataLoader } from '../../metadata/loader.ts'
import { unsupportedFeature } from '../../metadata/unsupported-features.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { SECURITY_PROTOCOLS } from '../../network/security-protocol.ts'
import type { Controller } from '../controller.ts'
import type {
  ElectedBackend,
  MetadataBackend,
  NodeContext,
  NodeEndpoints,
  NodeStorage,
  OpenBackend,
} from './backend.ts'
import { localBackend } from './local-backend.ts'
import { remoteBackend } from './remote-backend.ts'
import type { NodeFacts } from './start/facts.ts'
import type { VoterAccess } from './voters/access.ts'

/** For the image to show the new leaders after a controlled shutdown, so that error responses can name them. */
const HAND_OVER_MS = 500

/** `voters` is given on a node that is one of them. */
export async function chooseBackend(
  node: NodeContext,
  facts: NodeFacts,
  voters: VoterAccess | null = null,
): Promise<MetadataBackend> {
  const { home } = facts.settings.role
  if (home === 'own log') return localBackend(node, facts)
  if (home === 'controllers') return remoteBackend(node, facts)
  return (await import('./etcd-backend.ts')).etcdBackend(node, facts, voters)
}

export class ControlPlane {
  readonly channel: ControllerChannel
  readonly activeController: () => Controller | null
  /** The listener for clients that also takes the requests of brokers to the controller, if one does. */
  readonly sharedListener: string | null
  readonly metadata: MetadataLoader
  readonly lifecycle: BrokerLifecycle
  /** Resolves when this broker has to stop, because its node id is taken or its metadata is not the cluster's. */
  readonly failure: Promise<Error>
  readonly #node: NodeContext
  readonly #backend: OpenBackend

  constructor(
    node: NodeContext,
    backend: OpenBackend,
    storage: NodeStorage,
    { advertised, controllerListener }: NodeEndpoints,
  ) {
    const { config, nodeId, hostOf, shutdownHooks } = node
    const { directories, first, clusterId } = storage
    const { channel, elected, copy = elected } = backend
    this.#node = node
    this.#backend = backend
    this.channel = channel
    this.activeController = backend.activeController
    const hasKey = config.get('milena.core.listener.key') !== null
    const ofCores = this.#hasOwnController && hasKey ? node.listeners.interBroker : null
    this.sharedListener = controllerListener === null ? (elected?.listenerName ?? ofCores) : null
    this.metadata = new MetadataLoader({
      host: hostOf('metadata'),
      channel,
      known: copy && backend.seen,
      lossAdvice: copy?.lossAdvice,
    })
    shutdownHooks.push(() => this.metadata.stop())
    const failure = Promise.withResolvers<Error>()
    this.failure = failure.promise
    void backend.startupCheck?.failure.then(failure.resolve)
    const epochs = new Set(directories.map(({ previousBrokerEpoch }) => previousBrokerEpoch))
    this.lifecycle = new BrokerLifecycle({
      host: hostOf('lifecycle'),
      channel,
      metadata: this.metadata,
      nodeId,
      clusterId,
      endPoints: advertised.map((address) => ({
        ...address,
        securityProtocol: SECURITY_PROTOCOLS[node.listeners.protocols.get(address.name)!].id,
      })),
      hasTiering: config.get('remote.log.storage.system.enable'),
      isLeaving: config.get('milena.core.role') === 'leaving',
      hasMasterKey: node.masterKey.isConfigured,
      encryptsByDefault: config.staticValues.get('milena.encryption.enable')?.trim().toLowerCase() === 'true',
      readsGroups: config.get(GROUPS_CLAIM) !== null,
      // The REST API has the registry's routes too.
      servesRegistry: [config.get('milena.registry.listeners'), config.get('milena.service.listeners')].some(
        (urls) => urls?.length,
      ),
      rack: config.get('broker.rack'),
      logDirs: directories.map(({ directoryId }) => directoryId),
      offlineLogDirs: () => directories.filter(({ isOffline }) => isOffline).map(({ directoryId }) => directoryId),
      cordonedLogDirs: () =>
        directories.filter(({ path }) => config.isCordoned(path)).map(({ directoryId }) => directoryId),
      previousBrokerEpoch: BigInt(epochs.size === 1 ? first.previousBrokerEpoch : -1),
      heartbeatIntervalMs: () => heartbeatIntervalMs(config, channel.isKafka !== true && !this.isAlone),
      duplicateTimeoutMs: config.get('initial.broker.registration.timeout.ms'),
      onReplaced: failure.resolve,
    })
  }

  /** The fields by which this broker names itself in requests to the controller. */
  readonly sender = () => ({ brokerId: this.#node.nodeId, brokerEpoch: this.lifecycle.brokerEpoch })

  /** Whether this node is the controller for good, and the only registered broker. */
  get isAlone(): boolean {
    const { nodeId } = this.#node
    return this.#hasOwnController && [...this.metadata.image.brokers.values()].every(({ id }) => id === nodeId)
  }

  get seen(): Pick<OpenBackend['seen'], 'isContinuous' | 'hasOwnCopy' | 'confirm'> {
    return this.#backend.seen
  }

  get staleReason(): string | null {
    return this.#backend.staleReason?.() ?? null
  }

  /** Undefined unless the metadata is in etcd. */
  get removeEtcdCluster(): ((name: string) => Promise<void>) | undefined {
    return this.#backend.elected?.removeCluster
  }

  /** Undefined unless the metadata is in etcd. */
  get etcd():
    | Pick<
        ElectedBackend,
        'statusPoll' | 'problem' | 'voters' | 'voterAccess' | 'shareVoters' | 'checkVoters' | 'offeredPositions'
      >
    | undefined {
    return this.#backend.elected
  }

  usePeers(calls: PrivateCalls): void {
    this.#backend.usePeers?.(calls)
  }

  async loadMetadata(): Promise<void> {
    const { elected, copy = elected } = this.#backend
    copy?.start(this.metadata)
    await this.#wait('the metadata', this.metadata.start()).catch((error: unknown) => {
      throw this.metadata.haltReason === null ? error : new RegistrationError(this.metadata.haltReason)
    })
    const reason = unsupportedFeature(this.metadata.image, this.#node.config.get('remote.log.storage.system.enable'))
    if (reason !== null) throw this.#backend.errorOf('unserved', reason)
    // The assembly opens the controller's own listener next.
    if (this.sharedListener === null) elected?.onReachable()
  }

  async register(): Promise<void> {
    this.#node.shutdownHooks.push(() => this.lifecycle.stop())
    await this.#wait('the registration', this.lifecycle.register())
    await this.recordOwnLog()
    if (this.isAlone) await this.#wait('the controller to unfence this broker', this.lifecycle.unfence())
  }

  /**
   * Lets a node that is the controller for good keep a copy of its log, once no broker has reported that log as stale.
   */
  async recordOwnLog(): Promise<void> {
    const { startupCheck } = this.#backend
    if (startupCheck !== undefined) {
      await this.#node.startup.wait('brokers that have used this controller before', () => null, startupCheck.held)
    }
    // A controller that its brokers have stopped has served nothing, and so must not record its log as seen.
    if (this.#hasOwnController) {
      const record = () => this.#backend.seen.update(this.metadata.image, this.metadata.mark)
      this.metadata.subscribe(record)
      record()
    }
  }

  /** To be called once the listeners serve: the shutdown hook that it adds has to run before they close. */
  async unfence(): Promise<void> {
    const { nodeId, shutdownHooks } = this.#node
    const { elected } = this.#backend
    elected?.onReachable()
    shutdownHooks.push(async () => {
      if (this.isAlone) return
      await this.lifecycle.stop()
      if (this.channel.controllerId >= 0) await this.metadata.catchUp(HAND_OVER_MS)
      if (elected === undefined) return
      this.metadata.stop()
      await elected.withdraw()
    })
    if (this.metadata.image.brokers.get(nodeId)?.fenced === false) return
    await this.#wait('the controller to unfence this broker', this.lifecycle.unfence())
  }

  get #hasOwnController(): boolean {
    return this.#backend.elected === undefined && this.activeController() !== null
  }

  /** A controller in this process is not another node: a start that waits for it is not aborted. */
  async #wait(what: string, work: Promise<void>): Promise<void> {
    const problem = () => this.metadata.problem ?? this.lifecycle.problem
    try {
      await (this.#hasOwnController ? work : this.#node.startup.wait(what, problem, work))
    } catch (error) {
      throw error instanceof NotCommitted ? this.#backend.errorOf('unwritable', error.message) : error
    }
  }
}
