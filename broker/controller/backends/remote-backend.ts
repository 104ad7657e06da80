// The metadata is kept by other nodes: Apache Kafka's KRaft controllers, or a Milena with a controller listener. This
// node has process.roles=broker, has no metadata log, and fetches all of the metadata at each start. If the
// controllers turn out to be several Milena voters, the etcd backend takes over.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { controllersOf } from '../../config/controllers.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import { ControllerUnavailable } from '../../metadata/controller-channel.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { RemoteChannel } from '../../network/peers/remote-channel.ts'
import type { MetadataBackend, NodeContext } from './backend.ts'
import { mark } from './marker.ts'
import { refusalError } from './start/case.ts'
import type { NodeFacts } from './start/facts.ts'
import { hasFollowedVoters } from './start/node-cases.ts'
import { decideStart } from './start/rule.ts'

const RETRY_MS = 100

export function remoteBackend(node: NodeContext, facts: NodeFacts): MetadataBackend {
  const { host, properties, config, nodeId, shutdownHooks } = node
  const controllers = controllersOf(properties)
  const requestTimeoutMs = config.get('controller.quorum.request.timeout.ms')
  const { toControllers, interBroker } = node.listeners
  const security = node.peerSecurity(toControllers ?? interBroker)
  // Only a controller's own listener tells the cluster's id. A core that does without one is told by its node.
  const toldId = toControllers === null ? config.get('milena.cluster.id') : null
  const known = toldId === null ? undefined : { clusterId: toldId, leaderEpoch: 0 }
  const key = config.get('milena.core.listener.key')
  const channel = new RemoteChannel({ host, nodeId, controllers, requestTimeoutMs, security, key, known })
  shutdownHooks.push(() => channel.close())
  let asked: Promise<string | MetadataBackend> | undefined = known && Promise.resolve(known.clusterId)
  const ask = () => {
    asked ??= hasFollowedVoters(facts)
      ? joinVoters(node, facts, true).then((found) => found!)
      : waitForControllers(node, facts, channel)
    return asked
  }
  return {
    isLocal: false,
    asksOthersForClusterId: true,
    async clusterIdForNewDirectories() {
      const found = await ask()
      return typeof found === 'string' ? found : found.clusterIdForNewDirectories()
    },
    async open(storage, endpoints) {
      const theirs = await ask()
      if (typeof theirs !== 'string') {
        channel.close()
        return theirs.open(storage, endpoints)
      }
      const copy = new (await import('./broker-copy.ts')).BrokerCopy(node, channel, storage)
      const opened = { path: storage.first.path, clusterId: storage.clusterId }
      const step = decideStart(facts, { kind: 'controllers', clusterId: theirs, opened })
      if (step.action === 'refuse') {
        const advice = (await copy.reportIfFollowed()) ?? 'name its own controllers, or use an empty directory'
        throw refusalError({ ...step, message: `${step.message}: ${advice}` })
      }
      for (const { path } of storage.directories) mark(host.disk, path, 'brokerOnly')
      return {
        channel,
        copy,
        seen: copy.seen,
        activeController: () => null,
        errorOf: (kind, reason) => new RegistrationError(kind === 'unserved' ? `the cluster ${reason}` : reason),
      }
    },
  }
}

/** Resolves to null if the controller is a single one, unless only voters will do. */
async function joinVoters(node: NodeContext, facts: NodeFacts, needsVoters: boolean): Promise<MetadataBackend | null> {
  const voters = await (await import('./voters/follower.ts')).waitForVoters(node, needsVoters)
  if (voters === null) return null
  node.config.followVoters()
  return (await import('./etcd-backend.ts')).etcdBackend(node, facts, voters)
}

/** Resolves to the id of their cluster, or to the backend for several voters. */
async function waitForControllers(
  node: NodeContext,
  facts: NodeFacts,
  channel: RemoteChannel,
): Promise<string | MetadataBackend> {
  const { hostOf, startup, shutdownHooks } = node
  const host = hostOf('metadata')
  const outage = new OutageLog(host, { failing: 'waiting for a controller', recovered: 'a controller was reached' })
  let isStopped = false
  shutdownHooks.push(() => {
    isStopped = true
  })
  const ask = async (): Promise<string | MetadataBackend> => {
    for (;;) {
      let clusterId: string | null = null
      try {
        clusterId = await channel.askClusterId()
      } catch (error) {
        if (isStopped || !(error instanceof ControllerUnavailable)) throw error
        outage.failed(error.message)
      }
      const found = (channel.mayBeVoters ? await joinVoters(node, facts, false) : null) ?? clusterId
      if (found !== null) return found
      await sleep(host.timers, RETRY_MS)
    }
  }
  const clusterId = await startup.wait('a controller', () => outage.problem, ask())
  outage.succeeded()
  if (typeof clusterId !== 'string') return clusterId
  const step = decideStart(facts, { kind: 'controllers', clusterId, opened: null })
  if (step.action === 'refuse') throw refusalError(step)
  return clusterId
}
