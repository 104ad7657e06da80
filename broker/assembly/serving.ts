// Starts to serve: the Kafka listeners, the watches on the broker's health, the message service and the HTTP endpoints.

import type { Family } from '../../host/metrics/exposition.ts'
import { watchEventLoop } from '../../host/scheduling/stalls.ts'
import { countNodesOf } from '../../protocol/broker-ids.ts'
import { runInstancesOnDemand } from '../../service/instances/runtime/on-demand.ts'
import { ClosedQueues } from '../../service/queues/closed-queues.ts'
import { reconcileOnDemand } from '../../service/queues/reconcile/on-demand.ts'
import type { RegistryOnDemand } from '../../service/registry/on-demand.ts'
import { Dispatch } from '../api/dispatch.ts'
import { clientHandlers, privateHandlers } from '../api/handlers/table.ts'
import { BROKER, type LocalClient } from '../api/local-client/local-client.ts'
import type { Services } from '../api/services.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { OperatorHttp } from '../metrics/endpoints/operator-http.ts'
import type { ProblemSources } from '../problems/sources.ts'
import { CHECKS } from '../problems/table.ts'
import { verdictsOf } from '../problems/verdicts.ts'
import { Health } from '../replication/health/health.ts'
import { watchIsolation } from '../replication/leader/isolation.ts'
import type { BoundPorts } from './control.ts'
import type { Replication } from './replication.ts'
import { warnOfIneffectiveSettings } from './setting-warnings.ts'
import type { NodeSetup } from './setup.ts'
import { drain, type ShutdownHook, shutDown } from './shutdown.ts'
import type { LogStorage } from './storage.ts'

const OTHER_BROKERS_GRACE_MS = 10_000

/** Opened first and closed last: /readyz reports the whole of start-up and shutdown. */
export async function openHttp({ config, hostOf, shutdownHooks, startup }: NodeSetup) {
  const http = new OperatorHttp(hostOf('http'))
  http.waitingFor = () => startup.waitingFor
  shutdownHooks.push(() => http.close())
  const httpListeners = await http.listen(
    config.get('milena.http.listeners') ?? [],
    config.get('milena.http.listeners.optional'),
  )
  return { http, httpListeners }
}

/** On every node, with or without a REST listener. */
export function authorizeClosedQueues({ shutdownHooks }: NodeSetup, services: Services): void {
  if (!services.authorizer.isEnabled) return
  const closedQueues = new ClosedQueues(services)
  services.authorizer.source = closedQueues
  shutdownHooks.push(() => closedQueues.stop())
}

/** The listeners open last and close first, so that no request meets a part that is stopping. */
export function serve(
  { shutdownHooks }: NodeSetup,
  { clients }: BoundPorts,
  { sharedListener }: ControlPlane,
  services: Services,
): void {
  clients.serve(new Dispatch(services, [...clientHandlers(sharedListener), ...privateHandlers]))
  shutdownHooks.push(() => clients.close())
}

/** Before the broker is unfenced, when it could be elected. */
export function watchHealth(
  node: NodeSetup,
  { environment }: LogStorage,
  { channel, lifecycle }: ControlPlane,
  services: Services,
) {
  const { config, metadata, router, replicas, privateCalls: calls } = services
  const { space, commits } = environment
  const [host, keys] = [node.hostOf('lifecycle'), services.encryption.keyWatch]
  const cluster = { metadata, channel, lifecycle, router, calls }
  const eventLoopWatch = watchEventLoop(host)
  node.shutdownHooks.push(() => eventLoopWatch?.cancel())
  const health = new Health({ host, config, starvation: node.starvation, ...cluster, replicas, space, commits, keys })
  node.shutdownHooks.push(() => health.stop())
  return health
}

/** After the unfencing, so that a mirror stops appending before its partitions are handed over. */
export function startMirrors({ hostOf, shutdownHooks }: NodeSetup, services: Services, localClient: LocalClient): void {
  services.mirrors.start({ ...services, host: hostOf('mirrors'), local: localClient.as(BROKER) })
  shutdownHooks.push(() => services.mirrors.stop())
}

export function sendClientsAwayWhenIsolated(
  node: NodeSetup,
  { clients }: BoundPorts,
  { lifecycle }: ControlPlane,
  { replicas }: Replication,
): void {
  const timer = watchIsolation({
    host: node.hostOf('replicas'),
    reachesController: () => lifecycle.problem === null,
    partitions: () => replicas.partitions(),
    fetchWaitMs: node.config.get('replica.fetch.wait.max.ms'),
    disconnectClients: () => clients.disconnectAll(),
  })
  node.shutdownHooks.push(() => timer.cancel())
}

/** Brokers that start together do not warn of each other's absence. */
export function logSettingProblems(node: NodeSetup, problems: () => string[], isSingleNode: boolean): void {
  const { host, shutdownHooks } = node
  warnOfIneffectiveSettings(node)
  const log = () => {
    for (const problem of problems()) host.logger.warn(problem)
  }
  if (isSingleNode) log()
  else {
    const timer = host.timers.after(OTHER_BROKERS_GRACE_MS, log)
    shutdownHooks.push(() => timer.cancel())
  }
}

/** On every node, with or without a REST listener. Their brokers stop while the catalog still works. */
export function runInstances(
  node: NodeSetup,
  { listeners }: BoundPorts,
  control: ControlPlane,
  services: Services,
  logDir: string,
): void {
  const stop = runInstancesOnDemand({
    services: { ...services, host: node.hostOf('service') },
    listeners,
    interBrokerListener: node.listeners.interBroker,
    logDir,
    starvation: node.starvation,
    removeEtcdCluster: control.removeEtcdCluster,
    shareVoters: control.etcd?.shareVoters,
  })
  node.shutdownHooks.push(stop)
}

/** After the Kafka listeners, whose start it must not delay. */
export async function openRestService(
  { host, config, hostOf, sasl, shutdownHooks, drainHooks }: NodeSetup,
  { isAlone }: ControlPlane,
  { services, localClient, registry }: { services: Services; localClient: LocalClient; registry: RegistryOnDemand },
  logDir: string,
) {
  const serviceFamilies: (Family | (() => Promise<Family[]>))[] = []
  if ((config.get('milena.service.listeners') ?? []).length === 0) {
    const isOnlyNode = () => !config.role.isFurtherCore && countNodesOf(services.metadata.image.brokers) === 1
    shutdownHooks.push(reconcileOnDemand({ ...services, host: hostOf('service') }, localClient, isOnlyNode))
    return { serviceUrls: [], serviceFamilies, serviceLogins: null, service: null }
  }
  const { openService } = await import('../../service/service.ts')
  // An API adds hooks when its first request loads it. In the node's own list, those would run before the drain.
  const serviceHooks: ShutdownHook[] = []
  shutdownHooks.push(() => shutDown(host, serviceHooks))
  shutdownHooks.push(() => drain(drainHooks))
  const { urls, logins, parts } = await openService({
    services: { ...services, host: hostOf('service') },
    localClient,
    registry,
    metrics: serviceFamilies,
    shutdownHooks: serviceHooks,
    drainHooks,
    logDir,
    identityProviders: sasl?.identityProviders ?? new Map(),
    isSingleNode: isSingleNode({ config }, { isAlone }),
  })
  return { serviceUrls: urls, serviceFamilies, serviceLogins: logins, service: parts }
}

/** The checks run and /readyz reports ready from here on. A stop fails /readyz first, and then drains the APIs. */
export function startReporting(
  { budgets, shutdownHooks, drainHooks }: NodeSetup,
  http: OperatorHttp,
  parts: Omit<ProblemSources, 'budgets'> & Pick<Services, 'problems'>,
): void {
  // The keys are released values of the metrics' `kind` label.
  const sources = {
    ...parts,
    budgets: new Map([
      ['requests', budgets.requests],
      ['answers', budgets.responses],
    ]),
  }
  const { problems } = parts
  problems.start(CHECKS, sources)
  shutdownHooks.push(() => problems.stop())
  shutdownHooks.push(() => drain(drainHooks))
  http.serve({ ...sources, verdicts: verdictsOf(sources, problems) })
  shutdownHooks.push(() => http.stopping())
}

export const isSingleNode = (
  { config }: Pick<NodeSetup, 'config'>,
  { isAlone }: Pick<ControlPlane, 'isAlone'>,
): boolean => isAlone && config.get('offsets.topic.replication.factor') === 1
