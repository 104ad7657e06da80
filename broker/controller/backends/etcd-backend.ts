// The metadata is in etcd, and any node may become the controller. Loaded only if milena.etcd.endpoints is set.

import type { Timer } from '../../../host/host.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import { etcdEndpoints } from '../../config/etcd.ts'
import { sessionTimeoutMs } from '../../config/session-timing.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { LogMark } from '../../metadata/observer.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { Controller } from '../controller.ts'
import type { MetadataBackend, NodeContext, NodeEndpoints, NodeStorage, OpenBackend } from './backend.ts'
import { EtcdChannel } from './etcd/channel.ts'
import { EtcdClient } from './etcd/client.ts'
import { Election } from './etcd/election.ts'
import { EtcdSlowdown } from './etcd/etcd-slowdown.ts'
import { endOf, Keys } from './etcd/layout.ts'
import { LogStore } from './etcd/store.ts'
import { announceSurvivor, survivorIds } from './etcd/survivors.ts'
import { EtcdJoin, hasOwnMetadata, lossIn, restoreAdvice } from './etcd-join.ts'
import { CopyWriter } from './metadata-copy.ts'
import { MoveStore } from './move/move-store.ts'

interface Connected {
  readonly client: EtcdClient
  readonly store: LogStore
  readonly slowdown: EtcdSlowdown
}

export async function etcdBackend(node: NodeContext): Promise<MetadataBackend> {
  const { host, config } = node
  const slowdown = new EtcdSlowdown(host.clock, node.starvation)
  const { client, store, moves } = await connectEtcd(node, () => slowdown.factor)
  const join = new EtcdJoin(node, store, moves, () => survivorIds(client, store.keys))
  return {
    isLocal: hasOwnMetadata(host.disk, config),
    asksOthersForClusterId: true,
    clusterIdForNewDirectories: () => join.clusterId(),
    open: async (storage, own) => open(node, { client, store, slowdown }, storage, own, await join.admit(storage, own)),
  }
}

export async function connectEtcd(
  { host, config, shutdownHooks, openEtcdTls }: Pick<NodeContext, 'host' | 'config' | 'shutdownHooks' | 'openEtcdTls'>,
  slowdown?: () => number,
) {
  const endpoints = etcdEndpoints(config.get('milena.etcd.endpoints'))
  const tls = endpoints.some(({ isTls }) => isTls) ? await openEtcdTls() : undefined
  const [name, password] = [config.get('milena.etcd.user'), config.get('milena.etcd.password')]
  const login = name === null || password === null ? undefined : { name, password }
  const client = new EtcdClient(host, endpoints, { tls, login }, slowdown)
  shutdownHooks.push(() => client.close())
  const store = new LogStore(client, config.get('milena.cluster.name'))
  return { client, store, moves: new MoveStore(client, store) }
}

function open(
  node: NodeContext,
  { client, store, slowdown }: Connected,
  { clusterId, first }: NodeStorage,
  { advertised, controllerListener }: NodeEndpoints,
  since: LogMark | null,
): OpenBackend {
  const { properties, config, nodeId, hostOf, shutdownHooks, listeners, starvation } = node
  const host = hostOf('controller')
  const endpoint = controllerListener ?? advertised.find(({ name }) => name === listeners.interBroker) ?? advertised[0]!
  const copy = new CopyWriter(hostOf('metadata'), first.path)
  shutdownHooks.push(() => copy.flush())
  const channel = new EtcdChannel({
    host,
    nodeId,
    clusterId,
    requestTimeoutMs: config.get('controller.quorum.request.timeout.ms'),
    security: node.peerSecurity(endpoint.name),
    onFailure: () => election.poll(),
    problem: (): string | null => election.problem,
  })
  let metadata: MetadataLoader | undefined
  let peers: PrivateCalls | null = null
  let announcing: Timer | undefined
  shutdownHooks.push(() => announcing?.cancel())
  const election = new Election({
    host,
    client,
    store,
    channel,
    nodeId,
    directoryId: first.directoryId,
    endpoint,
    leaseMs: (factor) => sessionTimeoutMs(config, 0, factor),
    slowdown,
    createController: (quorum, tenure) =>
      new Controller({
        host,
        quorum,
        clusterId,
        config: new BrokerConfig(properties),
        tenure,
        starvation,
        peers: () => peers,
      }),
    listenerName: listeners.interBroker,
    brokers: () => metadata!.image.brokers,
    applied: () => metadata!.mark,
    accepts(state, applied) {
      const loss = lossIn(state, store, clusterId, applied)
      if (loss === null) return true
      metadata!.halt(`${loss}: ${restoreAdvice(metadata!.mark)}`)
      announcing ??= announceSurvivor(host, client, store.keys, nodeId)
      return false
    },
  })
  const close = (reason: string) => {
    channel.close(reason)
    return election.stop()
  }
  shutdownHooks.push(() => close('the broker is stopping'))
  return {
    channel,
    activeController: () => election.controller,
    errorOf: (kind, reason) => new RegistrationError(kind === 'unserved' ? `the cluster ${reason}` : reason),
    usePeers(calls) {
      peers = calls
      const brokers = () => [...(metadata?.image.brokers.values() ?? [])]
      const brokerIds = () => brokers().flatMap(({ id, fenced }) => (id === nodeId || fenced ? [] : id))
      election.usePeers({ calls, brokerIds })
    },
    elected: {
      listenerName: endpoint.name,
      since,
      lossAdvice: (mark) =>
        `delete the keys below ${store.keys.prefix} if this log is the wrong one; ${restoreAdvice(mark)}`,
      start(loader) {
        metadata = loader
        loader.subscribe((image) => copy.update(image, loader.mark))
        loader.onHalt = (reason) => void Promise.all([close(reason), copy.flush()])
        election.poll()
      },
      onReachable() {
        election.isReachable = true
      },
      withdraw: () => close('the broker is stopping'),
      async removeCluster(name) {
        const { prefix } = new Keys(name)
        await client.txn([], [{ deleteFrom: prefix, to: endOf(prefix) }])
      },
    },
  }
}
