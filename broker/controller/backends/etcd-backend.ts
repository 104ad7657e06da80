// The metadata is in etcd. Any voter may become the controller, and in a dedicated instance any broker.

import type { TlsClientOptions } from '../../../host/tls.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import { etcdEndpoints } from '../../config/etcd.ts'
import { sessionTimeoutMs } from '../../config/session-timing.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { Controller } from '../controller.ts'
import { readBootstrap } from '../log/bootstrap-file.ts'
import type { MetadataBackend, NodeContext, NodeEndpoints, NodeStorage, OpenBackend } from './backend.ts'
import { EtcdChannel } from './etcd/channel.ts'
import { EtcdClient } from './etcd/client.ts'
import { Election } from './etcd/election.ts'
import { EtcdSlowdown } from './etcd/etcd-slowdown.ts'
import type { Endpoints } from './etcd/gateway.ts'
import { endOf, Keys } from './etcd/layout.ts'
import { StaleReports } from './etcd/stale-reports.ts'
import { EtcdStatusPoll } from './etcd/status-poll.ts'
import { type ClusterState, LogStore } from './etcd/store.ts'
import { Survivor } from './etcd/survivors.ts'
import { EtcdJoin, lossIn } from './etcd-join.ts'
import { MoveStore } from './move/move-store.ts'
import { EtcdCopies } from './recovery/etcd-copies.ts'
import { restoreAdvice, SeenMetadata } from './seen-metadata.ts'
import { hasOwnMetadata } from './start/directories.ts'
import type { NodeFacts } from './start/facts.ts'
import type { VoterAccess } from './voters/access.ts'
import { keepSaved } from './voters/follower.ts'
import { checkVoters } from './voters/member/check.ts'
import { findWholeState } from './voters/second-opinion.ts'
import { shareVoters } from './voters/shared-sockets.ts'

interface Connected {
  readonly client: EtcdClient
  readonly store: LogStore
  readonly slowdown: EtcdSlowdown
  readonly voters: VoterAccess | null
}

export async function etcdBackend(
  node: NodeContext,
  facts: NodeFacts,
  voters: VoterAccess | null,
): Promise<MetadataBackend> {
  const { host, config } = node
  const slowdown = new EtcdSlowdown(host.clock, node.starvation)
  const { client, store, moves } = connectEtcd(node, { endpoints: voters?.endpoints, slowdown: () => slowdown.factor })
  const join = new EtcdJoin({ node, facts, client, store, moves, bootstrap: voters?.bootstrap ?? null })
  return {
    isLocal: hasOwnMetadata(host.disk, config),
    asksOthersForClusterId: true,
    clusterIdForNewDirectories: () => join.clusterId(),
    async open(storage, own) {
      const seen = new SeenMetadata(node, storage)
      await join.admit(storage, own, seen)
      return open(node, { client, store, slowdown, voters }, storage, own, seen)
    },
  }
}

interface ConnectOptions {
  readonly endpoints?: Endpoints | undefined
  readonly slowdown?: () => number
  /** For https endpoints. */
  readonly tls?: (() => TlsClientOptions) | undefined
}

export function connectEtcd(
  { host, config, shutdownHooks }: Pick<NodeContext, 'host' | 'config' | 'shutdownHooks'>,
  { endpoints = etcdEndpoints(config.get('milena.etcd.endpoints')), slowdown, tls }: ConnectOptions = {},
) {
  const [name, password] = [config.get('milena.etcd.user'), config.get('milena.etcd.password')]
  const login = name === null || password === null ? undefined : { name, password }
  const client = new EtcdClient(host, endpoints, { tls, login }, slowdown)
  shutdownHooks.push(() => client.close())
  const store = new LogStore(client, config.get('milena.cluster.name'))
  return { client, store, moves: new MoveStore(client, store) }
}

function open(
  node: NodeContext,
  { client, store, slowdown, voters }: Connected,
  { clusterId, first }: NodeStorage,
  { advertised, controllerListener }: NodeEndpoints,
  seen: SeenMetadata,
): OpenBackend {
  const { properties, config, nodeId, hostOf, shutdownHooks, listeners, starvation } = node
  const host = hostOf('controller')
  const shared = advertised.find(({ name }) => name === listeners.interBroker) ?? advertised[0]!
  if (voters?.own === null && voters.voters.some((voter) => voter.nodeId === nodeId)) {
    throw new RegistrationError(`node.id ${nodeId} belongs to one of the cluster's voters: choose another`)
  }
  if (voters?.own === null) keepSaved(host.disk, first.path, voters.known)
  const asVoter = voters?.own?.address() ?? null
  const endpoint = voters === null ? (controllerListener ?? shared) : asVoter
  const survivor = new Survivor({ host, config, client, store, clusterId, seen })
  shutdownHooks.push(() => survivor.stop())
  const staleReports = new StaleReports({ nodeId: seen.nodeId, clusterId, wasEmpty: seen.applied === null })
  const channel = new EtcdChannel({
    host,
    nodeId,
    clusterId,
    requestTimeoutMs: config.get('controller.quorum.request.timeout.ms'),
    security: node.peerSecurity(listeners.toControllers ?? endpoint!.name),
    onFailure: () => election.poll(),
    problem: (): string | null => election.problem,
  })
  let metadata: MetadataLoader | undefined
  let peers: PrivateCalls | null = null
  const election = new Election({
    host,
    client,
    store,
    channel,
    nodeId,
    directoryId: first.directoryId,
    endpoint,
    voters,
    bootstrapSnapshot: asVoter && seen.applied === null ? readBootstrap(host.disk, config.metadataDirPath) : null,
    leaseMs: (factor) => sessionTimeoutMs(config, 0, factor),
    slowdown,
    createController: (quorum, tenure) =>
      new Controller({
        host,
        quorum,
        clusterId,
        config: new BrokerConfig(properties),
        tenure,
        applied: metadata!,
        starvation,
        peers: () => peers,
      }),
    listenerName: listeners.interBroker,
    brokers: () => metadata!.image.brokers,
    applied: () => metadata!.mark,
    async readState(applied) {
      const state = await store.readState()
      const isWhole = (one: ClusterState) => lossIn(one, store, clusterId, applied) === null
      if (voters === null || isWhole(state)) return state
      return (await findWholeState(host, voters, config.get('milena.cluster.name'), isWhole)) ?? state
    },
    accepts(state, applied) {
      staleReports.review(state.staleReport, metadata!.image.brokers)
      const loss = lossIn(state, store, clusterId, applied)
      if (loss === null) return true
      metadata!.haltAtLoss(loss)
      return false
    },
  })
  const close = (reason: string) => {
    channel.close(reason)
    return election.stop()
  }
  shutdownHooks.push(() => close('the broker is stopping'))
  return {
    seen,
    staleReason: () => staleReports.staleReason,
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
      listenerName: endpoint?.name ?? null,
      get voters() {
        return voters?.voters ?? []
      },
      voterAccess: voters ?? undefined,
      shareVoters: voters === null ? undefined : shareVoters(node, voters),
      checkVoters: (id) => checkVoters(host, client.endpoints, id),
      statusPoll: new EtcdStatusPoll(host.clock, client, store.keys.staleReport),
      problem: () => election.problem,
      lossAdvice: () => restoreAdvice(seen.copied?.endOffset ?? null),
      offeredPositions: () => new EtcdCopies(client, config.get('milena.cluster.name')).positions(),
      start(loader) {
        metadata = loader
        loader.subscribe((image, { from }) => {
          seen.update(image, { ...loader.mark, etcdPrefix: store.keys.prefix })
          if (from.offset < 0) void survivor.withdraw()
        })
        loader.onHalt = (reason) => {
          void close(reason)
          if (loader.isLogLost) survivor.announce()
        }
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
