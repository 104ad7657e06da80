// The composition root: a broker, put together in the order of docs/internals/architecture.md.
// `assemble` lists the steps, which are in one file for each phase. Each step's comment says why it stands where it
// does, and it uses only earlier steps.
//
// Each part registers its shutdown hook as soon as it exists, so that a failed start leaves nothing behind. Hooks run
// in reverse order: a part stops before the parts that it depends on.

import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import { Dispatch } from '../api/dispatch.ts'
import { controllerHandlersOf } from '../api/handlers/table.ts'
import { BROKER, type LocalClient } from '../api/local-client/local-client.ts'
import type { Services } from '../api/services.ts'
import { roleOf } from '../config/node-role.ts'
import type { Properties } from '../config/properties.ts'
import { unusableSettings } from '../config/unusable-settings.ts'
import { ControlPlane, chooseBackend } from '../controller/backends/control-plane.ts'
import { checkStart, settleRole } from '../controller/backends/start/check.ts'
import { serveNodeReports } from '../metrics/node-report.ts'
import { checkHosts, type OpenListener } from '../network/listeners.ts'
import { refuseUnmounted } from '../replication/log-dirs/known-dirs.ts'
import { hasClusterId } from '../replication/log-dirs/open-log-dirs.ts'
import { NO_AUDIT } from '../security/audit/audit.ts'
import { createControlServices, takePorts } from './control.ts'
import { serveAsController } from './controller-only.ts'
import { planCores, prepareCores } from './cores/on-demand.ts'
import { watchDisks } from './disk-loss.ts'
import { holdWhileAlone } from './lone-start.ts'
import { refuseOldBrokers } from './old-brokers.ts'
import { checkRegistrySettings, createRegistry, openRegistry } from './registry.ts'
import {
  createCatalog,
  createReplicas,
  freeFullFollowers,
  handOverAtStop,
  register,
  startReplicas,
  watchClock,
} from './replication.ts'
import { readResources } from './resources.ts'
import { pauseForRestorer, RestoreOwnership } from './restore-owner.ts'
import { createServices } from './services.ts'
import {
  authorizeClosedQueues,
  isSingleNode,
  logSettingProblems,
  openHttp,
  openRestService,
  runInstances,
  sendClientsAwayWhenIsolated,
  serve,
  startMirrors,
  startReporting,
  watchHealth,
} from './serving.ts'
import { warnOfIgnoredListeners } from './setting-warnings.ts'
import { type SetupOptions, setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'
import {
  expireSetAside,
  leaveRoomForVoter,
  openAudit,
  openEvents,
  openStorage,
  resumeClock,
  startCleaner,
  startScrubber,
} from './storage.ts'
import {
  queueDefinerOnDemand,
  refuseDuringRestore,
  refuseIgnoredRestore,
  restoreGroups,
  restoreState,
  restoresState,
  startTiering,
  writesRestore,
} from './tiering.ts'
import { markDirectories } from './upgrade.ts'
import type { VoterRole } from './voter.ts'

/** What `Broker` exposes about a started broker. */
export interface BrokerFacts {
  readonly clusterId: string
  readonly nodeId: number
  readonly listeners: readonly OpenListener[]
  readonly httpListeners: readonly Address[]
  readonly serviceUrls: readonly string[]
  readonly registryUrls: readonly string[]
  readonly logDirs: readonly string[]
  /** @internal For tests. Left out of the published types, which would otherwise include the whole broker. */
  readonly services?: Services
  /** @internal For tests. */
  readonly localClient?: LocalClient
  /** @internal Resolves once the REST service has its first user, which in a cluster may be after the start. */
  readonly whenSetUp?: () => Promise<void>
  /** Resolves if the broker has to be stopped, with the reason. */
  readonly failure: Promise<Error>
}

/** Resolves when the broker serves. If it throws, the caller runs `shutdownHooks`, as at a stop. */
export async function assemble(
  machine: Host,
  given: Properties,
  shutdownHooks: ShutdownHook[],
  signal?: AbortSignal,
): Promise<BrokerFacts> {
  const properties = await settleRole(machine, given)
  const ownership = new RestoreOwnership()
  const diskLoss = new AbortController()
  const voter = roleOf(properties).isVoter ? new (await import('./voter.ts')).VoterRole() : null
  try {
    for (;;) {
      ownership.isSuperseded = false
      const start = startParts(machine, properties, shutdownHooks, signal, { ownership, diskLoss, voter })
      const facts = await start.catch((error: unknown) => {
        if (!ownership.isSuperseded || signal?.aborted) throw error
        return null
      })
      voter?.onRoundEnded()
      if (facts !== null) return facts
      await shutDown(machine, shutdownHooks)
      diskLoss.signal.throwIfAborted()
    }
  } finally {
    if (voter !== null) shutdownHooks.unshift(() => voter.stop(machine))
  }
}

/** What outlasts the parts when they are stopped and started again. */
interface Lasting {
  readonly ownership: RestoreOwnership
  readonly diskLoss: AbortController
  readonly voter: VoterRole | null
}

/** Resolves to null if a restore needs the parts to be stopped and started again. */
async function startParts(
  machine: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  signal: AbortSignal | undefined,
  { ownership, diskLoss, voter }: Lasting,
): Promise<BrokerFacts | null> {
  // `diskLoss` aborts only the waits of `node.startup`. A node that gets past them without a disk still serves reads.
  const waits = { signal: signal === undefined ? diskLoss.signal : AbortSignal.any([signal, diskLoss.signal]) }
  const { layout, node, applyResources } = await readSettings(machine, properties, shutdownHooks, waits)
  node.tls?.watch()
  const { http, httpListeners } = await openHttp(node)
  await checkHosts(machine.network, node.listeners)
  refuseUnmounted(machine, node.config)
  const facts = await checkStart(node)
  // The metadata of voters is in reach only once they serve each other, so a voter binds its ports first.
  const joined = voter && (await voter.join(node))
  if (ownership.owesPause) await pauseForRestorer(node)
  ownership.owesPause = false
  const backend = await chooseBackend(node, facts, joined?.voters)
  // Directories that have an id are opened without the controllers, so that their errors are reported at once.
  const isFormatted = backend.asksOthersForClusterId && hasClusterId(machine.disk, node.config)
  const storage = openStorage(node, backend, isFormatted ? null : await backend.clusterIdForNewDirectories())
  leaveRoomForVoter(node, storage)
  resumeClock(node, storage)
  const events = openEvents(node, storage)
  const audit = await openAudit(node, storage)
  const ports = joined?.ports ?? (await takePorts(node))
  const control = new ControlPlane(node, await backend.open(storage, ports), storage, ports)
  const controlServices = createControlServices(node, storage, ports, control, audit ?? NO_AUDIT)
  const replication = createReplicas(node, storage, control, events, controlServices.pulledCalls)
  await control.loadMetadata()
  const failures = [
    control.failure,
    ownership.watch(node, storage, control),
    watchDisks(node, storage, control, diskLoss),
  ]
  const failure = Promise.race(failures)
  await node.tls?.applyDynamicSettings()
  await node.sasl?.applyDynamicSettings()
  const controllerDispatch = () => new Dispatch(controlServices, controllerHandlersOf(node.config.role))
  if (voter === null) ports.controller?.serve(controllerDispatch())
  else voter.serve(node, ports, controllerDispatch(), controlServices)
  await refuseOldBrokers(node, control, replication.router)
  refuseIgnoredRestore(node, control)
  if (node.config.role.isControllerOnly) {
    markDirectories(node, storage, control)
    await expireSetAside(node, storage, control)
    return { ...(await serveAsController(node, storage, ports, control, http)), httpListeners }
  }
  refuseDuringRestore(node, control)
  const isRestoring = writesRestore(node, control)
  const controller = isRestoring ? await ownership.claim(node, control) : null
  if (isRestoring && controller === null) {
    await shutDown(machine, shutdownHooks)
    if (voter === null) await pauseForRestorer(node)
    else ownership.owesPause = true
    return null
  }
  const awaitVotes = holdWhileAlone(node, control, replication.calls)
  markDirectories(node, storage, control)
  await register(storage, control, replication)
  if (controller !== null && !(await ownership.standAlone(node, control, controller))) return null
  if (restoresState(node, control)) {
    ownership.restored = await restoreState(node, storage, control, replication)
    return null
  }
  const catalogAndKeys = createCatalog(node, storage, control, replication)
  const tiering = await startTiering(node, storage, control, replication, catalogAndKeys)
  const clockWatch = watchClock(node, storage, control, replication)
  await expireSetAside(node, storage, control)
  await startReplicas(storage, control, replication)
  catalogAndKeys.encryption.onLogsOpened()
  freeFullFollowers(node, storage, replication)
  const { cleaner, trimmer } = startCleaner(node, storage)
  const scrubber = startScrubber(node, storage)
  const { services, localClient } = createServices(node, controlServices, control, replication, catalogAndKeys, tiering)
  if (audit !== null) node.shutdownHooks.push(audit.ship({ ...services, createTopics: replication.createTopics }))
  serveNodeReports(services)
  authorizeClosedQueues(node, services)
  const registry = createRegistry(node, services, localClient)
  if (!isRestoring) serve(node, ports, control, services)
  await clockWatch.check()
  const health = watchHealth(node, storage, control, services)
  await control.unfence()
  handOverAtStop(node, control, services, health)
  await awaitVotes()
  if (isRestoring) {
    await restoreGroups(node, storage, control, { services, localClient }, ownership.restored)
    serve(node, ports, control, services)
  }
  if (!(await ownership.awaitCopies(node, control))) return null
  tiering?.keepBucket(services, localClient.as(BROKER), node.masterKey, queueDefinerOnDemand(services))
  // A rehearsal must not reach the sources of the live cluster's mirrors.
  if (!node.config.get('milena.remote.read.only')) startMirrors(node, services, localClient)
  // Fetched ahead, so that new idempotent producers can start while etcd is down.
  if (node.config.role.isOnEtcd) void services.producerIds.replenish()
  sendClientsAwayWhenIsolated(node, ports, control, replication)
  const servers = ports.controller === null ? [ports.clients] : [ports.clients, ports.controller]
  const settingProblems = () => unusableSettings(node.config, control.metadata.image)
  logSettingProblems(node, settingProblems, control.isAlone && ports.controller === null)
  const logDirs = storage.directories.map(({ path }) => path)
  const cores = layout && (await prepareCores(node, layout, ports, control, { services, localClient }))
  runInstances(node, ports, control, services, logDirs[0]!)
  const parts = { services, localClient, registry }
  const { serviceUrls, serviceFamilies, serviceLogins, service } = await openRestService(
    node,
    control,
    parts,
    logDirs[0]!,
  )
  const registryUrls = await openRegistry(node, services, registry, serviceLogins)
  await cores?.start()
  await applyResources?.({ services, localClient, service, isSingleNode: isSingleNode(node, control), signal })
  http.cores = cores?.reports ?? null
  startReporting(node, http, {
    serviceFamilies,
    ...services,
    servers,
    environment: storage.environment,
    cleaner,
    trimmer,
    expiryWatch: replication.expiryWatch,
    clockWatch,
    etcdMembers: () => control.etcd?.statusPoll.members ?? [],
    scrubber,
    health,
    settingProblems,
    control,
    events,
  })
  if (node.config.role.isFurtherCore) await http.reportToFirstCore(services.privateCalls)
  return {
    clusterId: storage.clusterId,
    nodeId: node.nodeId,
    listeners: ports.listeners,
    httpListeners,
    serviceUrls,
    registryUrls,
    logDirs,
    services,
    localClient,
    whenSetUp: async () => service?.identity.ready(),
    failure,
  }
}

/** The first steps of a start, which open no port and write nothing. check.ts runs them too. */
export async function readSettings(
  machine: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  options: SetupOptions,
) {
  const layout = roleOf(properties).isControllerOnly ? null : await planCores(machine, properties)
  const node = await setUpNode(machine, layout?.first ?? properties, shutdownHooks, options)
  checkRegistrySettings(node)
  warnOfIgnoredListeners(node)
  return { layout, node, applyResources: await readResources(node) }
}
