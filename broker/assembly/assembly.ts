// The composition root: a broker, put together in the order of docs/internals/architecture.md.
// `assemble` lists the steps. Each step's comment says why it stands where it does, and it uses only earlier steps.
//
// Each part registers its shutdown hook as soon as it exists, so that a failed start leaves nothing behind. Hooks run
// in reverse order: a part stops before the parts that it depends on.

import type { PeerSecurity } from '../../client/connection/peer-security.ts'
import type { Host } from '../../host/host.ts'
import type { Family } from '../../host/metrics/exposition.ts'
import type { Address } from '../../host/network.ts'
import { Starvation } from '../../host/scheduling/starvation.ts'
import { runInstancesOnDemand } from '../../service/instances/runtime/on-demand.ts'
import { ClosedQueues } from '../../service/queues/closed-queues.ts'
import { reconcileOnDemand } from '../../service/queues/reconcile/on-demand.ts'
import { StorageQuota } from '../../service/queues/storage-quota.ts'
import { LogCleaner } from '../../storage/cleaner/log-cleaner.ts'
import { createStorageEnvironment } from '../../storage/environment.ts'
import { Scrubber } from '../../storage/scrub/scrubber.ts'
import { Dispatch } from '../api/dispatch.ts'
import { servedApis } from '../api/handlers/handler.ts'
import { clientHandlers, controllerHandlers, privateHandlers } from '../api/handlers/table.ts'
import { LocalClient } from '../api/local-client/local-client.ts'
import type { ControlServices, Services } from '../api/services.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { cleanerSettings } from '../config/cleaner-settings.ts'
import { isBrokerOnly } from '../config/controllers.ts'
import { usesEtcd } from '../config/etcd.ts'
import { createLoggers, LOGGERS } from '../config/loggers.ts'
import type { Properties } from '../config/properties.ts'
import { scrubSettings } from '../config/scrub-settings.ts'
import { unusableSettings } from '../config/unusable-settings.ts'
import type { MetadataBackend } from '../controller/backends/backend.ts'
import { ControlPlane, chooseBackend } from '../controller/backends/control-plane.ts'
import { Startup } from '../controller/backends/startup.ts'
import { Catalog } from '../coordinator/catalog/catalog.ts'
import { createCoordinators } from '../coordinator/coordinators.ts'
import type { CreateTopics } from '../coordinator/runtime/internal-topic.ts'
import { FetchService } from '../data/fetch/fetch-service.ts'
import { FetchSessions } from '../data/fetch/fetch-sessions.ts'
import { BrokerProducer } from '../data/produce/broker-producer.ts'
import { StorageLimit } from '../data/produce/storage-limit.ts'
import { ValidationQueue } from '../data/produce/validation-queue.ts'
import { Deduplication } from '../delivery/deduplication/deduplication.ts'
import { Delay } from '../delivery/delay/delay.ts'
import { SessionlessDelivery } from '../delivery/sessionless/sessionless-delivery.ts'
import { createSharePartitions } from '../delivery/share/share-services.ts'
import { OperatorHttp } from '../metrics/endpoints/operator-http.ts'
import { serveNodeReports } from '../metrics/node-report.ts'
import { RequestMetrics } from '../metrics/request-metrics.ts'
import type { MetricSources } from '../metrics/sources.ts'
import { ClientTelemetry } from '../metrics/telemetry/client-telemetry.ts'
import { readListeners } from '../network/listener-setup.ts'
import { checkHosts, type ListenerAddress, type ListenerPlan, type PlannedListener } from '../network/listeners.ts'
import { MemoryBudget } from '../network/memory-budget.ts'
import { ClockWatch } from '../network/peers/clock/clock-watch.ts'
import { ClusterClock } from '../network/peers/clock/cluster-clock.ts'
import { readSavedTime } from '../network/peers/clock/saved-time.ts'
import { PrivateCalls } from '../network/peers/private-calls.ts'
import { PeerRouter } from '../network/peers/router.ts'
import { Quotas } from '../network/quotas/quotas.ts'
import { SECURITY_PROTOCOLS } from '../network/security-protocol.ts'
import { Server } from '../network/server.ts'
import { requestMemory, serverLimits } from '../network/server-limits.ts'
import { createReplicaManager } from '../replication/create-replicas.ts'
import { Health } from '../replication/health/health.ts'
import { watchIsolation } from '../replication/isolation.ts'
import { hasClusterId, openLogDirs } from '../replication/log-dirs/open-log-dirs.ts'
import { appliesRetention } from '../replication/retention-role.ts'
import { startUrgentRetention } from '../replication/urgent-retention.ts'
import { Authorizer } from '../security/acl/authorizer.ts'
import type { Audit } from '../security/audit/audit.ts'
import { NO_AUDIT } from '../security/audit/audit.ts'
import type { AuditLog } from '../security/audit/audit-log.ts'
import { Encryption } from '../security/encryption/encryption.ts'
import { MasterKey } from '../security/encryption/master-key.ts'
import { ListenerLogins } from '../security/logins.ts'
import { openTls } from '../security/tls/open-tls.ts'

/** For the reads of all followers together: six fetches of the default replica.fetch.response.max.bytes. */
const FOLLOWER_FETCH_MEMORY = 64 * 1024 * 1024

const OTHER_BROKERS_GRACE_MS = 10_000

/** Stops one part of the broker. */
export type ShutdownHook = () => void | Promise<void>

export interface OpenListener {
  /** The address that is bound. */
  readonly address: ListenerAddress
  /** The address given to clients; null if advertised.listeners omits this listener. */
  readonly advertised: ListenerAddress | null
}

/** What `Broker` exposes about a started broker. */
export interface BrokerFacts {
  readonly clusterId: string
  readonly nodeId: number
  readonly listeners: readonly OpenListener[]
  readonly httpListeners: readonly Address[]
  readonly serviceUrls: readonly string[]
  readonly logDirs: readonly string[]
  /** @internal For tests. Left out of the published types, which would otherwise include the whole broker. */
  readonly services?: Services
  /** @internal For tests. */
  readonly localClient?: LocalClient
  /** Resolves if the broker has to be stopped, with the reason. */
  readonly failure: Promise<Error>
}

/** Resolves when the broker serves. If it throws, the caller runs `shutdownHooks`, as at a stop. */
export async function assemble(
  machine: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  signal?: AbortSignal,
): Promise<BrokerFacts> {
  const base = await withSasl(await withTls(createBase(machine, properties, shutdownHooks, signal)))
  const { http, httpListeners } = await openHttp(base)
  const plan = base.listeners
  await checkHosts(machine.network, plan)
  const backend = await chooseBackend(base)
  // Directories that have an id are opened without the controllers, so that their errors are reported at once.
  const isFormatted = backend.asksOthersForClusterId && hasClusterId(machine.disk, base.config)
  const storage = openStorage(base, backend, isFormatted ? null : await backend.clusterIdForNewDirectories())
  resumeClock(base, storage)
  const audit = await openAudit(base, storage)
  const ports = await takePorts(base, plan)
  const control = await openControlPlane(base, backend, storage, ports)
  const controlServices = createControlServices(base, storage, ports, control, audit ?? NO_AUDIT)
  const data = createReplicas(base, storage, control)
  await control.loadMetadata()
  await base.tls?.watch()
  await base.sasl?.applyDynamicSettings()
  ports.controller?.serve(new Dispatch(controlServices, controllerHandlers))
  if (isControllerOnly(base)) return asController(base, storage, ports, control)
  await register(storage, control, data)
  const cataloged = createCatalog(base, storage, control, data)
  const clockWatch = watchClock(base, storage, control, cataloged)
  await startReplicas(storage, control, data)
  freeFullFollowers(base, storage, data, cataloged)
  const cleaner = startCleaner(base, storage)
  const scrubber = startScrubber(base, storage)
  const services = createServices(base, controlServices, control, data, cataloged)
  if (audit !== null) base.shutdownHooks.push(audit.ship({ ...services, createTopics: data.createTopics }))
  const localClient = new LocalClient(services)
  serveNodeReports(services)
  authorizeClosedQueues(base, services)
  serve(base, ports, control, services)
  await clockWatch.check()
  const health = watchHealth(base, storage, control, services)
  await control.unfence()
  // Fetched ahead, so that new idempotent producers can start while etcd is down.
  if (usesEtcd(properties)) void services.producerIds.replenish()
  sendClientsAwayWhenIsolated(base, ports, control, data)
  const servers = ports.controller === null ? [ports.clients] : [ports.clients, ports.controller]
  const settingProblems = () => unusableSettings(base.config, control.metadata.image)
  logSettingProblems(base, settingProblems, control.isAlone && ports.controller === null)
  const logDirs = storage.directories.map(({ path }) => path)
  runInstances(base, ports, control, services, logDirs[0]!)
  const { serviceUrls, serviceFamilies } = await openRestService(base, control, { services, localClient }, logDirs[0]!)
  serveHttp(base, http, {
    serviceFamilies,
    ...services,
    servers,
    environment: storage.environment,
    cleaner,
    clockWatch,
    scrubber,
    health,
    settingProblems,
  })
  return {
    clusterId: storage.clusterId,
    nodeId: base.nodeId,
    listeners: ports.listeners,
    httpListeners,
    serviceUrls,
    logDirs,
    services,
    localClient,
    failure: control.failure,
  }
}

type Base = Awaited<ReturnType<typeof withSasl>>
type Storage = ReturnType<typeof openStorage>
type Ports = Awaited<ReturnType<typeof takePorts>>
type Control = ControlPlane
type Data = ReturnType<typeof createReplicas>
type Cataloged = ReturnType<typeof createCatalog>

/** What every step is given. */
function createBase(
  machine: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  signal: AbortSignal | undefined,
) {
  // No part reads the machine's clock directly.
  const clock = new ClusterClock(machine.clock)
  const host: Host = { ...machine, clock }
  const config = new BrokerConfig(properties)
  // Before anything is written: a mistake in the listeners leaves the disk as it is.
  const listeners = readListeners(config, isBrokerOnly(properties))
  const loggers = createLoggers(host.logger, config.get('milena.log.levels'))
  shutdownHooks.push(() => loggers.close())
  const starvation = new Starvation(host)
  shutdownHooks.push(() => starvation.stop())
  return {
    host,
    clock,
    properties,
    config,
    nodeId: config.nodeId,
    loggers,
    /** The host as a part sees it: with its own logger. */
    hostOf: (part: keyof typeof LOGGERS): Host => ({ ...host, logger: loggers.named(LOGGERS[part]) }),
    /** A batch counts as request memory until it is written, so storage charges that budget too. */
    budgets: {
      requests: new MemoryBudget(requestMemory(config), (run) => host.timers.endOfTurn(run)),
      responses: new MemoryBudget(config.get('milena.queued.max.response.bytes')),
    },
    shutdownHooks,
    startup: new Startup(host, signal),
    starvation,
    /** Before anything is written: a key file that cannot be used stops the start. */
    masterKey: new MasterKey(host, config),
    listeners,
  }
}

/** Before anything is written, like the listeners: a store that cannot be read leaves the disk as it is. */
async function withTls(base: ReturnType<typeof createBase>) {
  const tls = await openTls(base.hostOf('network'), base.config, base.listeners)
  base.shutdownHooks.push(() => tls?.close())
  const openEtcdTls = async () => (await import('../security/tls/etcd-tls.ts')).openEtcdTls(base)
  return {
    ...base,
    tls,
    openEtcdTls,
    peerSecurity: (name: string): PeerSecurity => ({ tls: tls?.clientOptionsOf(name) }),
  }
}

/** Before anything is written, like the listeners. SASL is loaded only if one of them uses it. */
async function withSasl(base: Awaited<ReturnType<typeof withTls>>) {
  const { config, listeners, shutdownHooks } = base
  const host = base.hostOf('network')
  const logins = new ListenerLogins(host)
  shutdownHooks.push(() => logins.close())
  const isUsed = [...listeners.protocols.values()].some((protocol) => SECURITY_PROTOCOLS[protocol].usesSasl)
  const loaded = isUsed ? await import('../security/sasl/sasl.ts') : null
  const sasl = loaded && (await loaded.Sasl.open({ host, config, listeners, logins, shutdownHooks }))
  const peerSecurity = (name: string): PeerSecurity => ({ ...base.peerSecurity(name), sasl: sasl?.clientFor(name) })
  return { ...base, sasl, logins, peerSecurity }
}

/** Opened first and closed last: /readyz reports the whole of start-up and shutdown. */
async function openHttp({ config, hostOf, shutdownHooks, startup }: Base) {
  const http = new OperatorHttp(hostOf('http'))
  http.waitingFor = () => startup.waitingFor
  shutdownHooks.push(() => http.close())
  const httpListeners = await http.listen(config.get('milena.http.listeners') ?? [])
  return { http, httpListeners }
}

/** The log directories, locked: from here on no other process has them. */
function openStorage(
  { config, hostOf, budgets, shutdownHooks }: Base,
  { isLocal }: MetadataBackend,
  newClusterId: string | null,
) {
  const options = {
    producerIdExpirationMs: config.get('producer.id.expiration.ms'),
    journalSize: config.get('milena.journal.size'),
    journalAfterSyncs: config.get('milena.journal.after.syncs'),
    journalConcurrentFromSize: config.get('milena.journal.beside.size'),
  }
  const environment = createStorageEnvironment(hostOf('storage'), options, budgets.requests)
  shutdownHooks.push(() => environment.space.stop())
  const { descriptors } = environment.host
  if (descriptors !== undefined) shutdownHooks.push(descriptors.onShortage(() => environment.files.closeIdleFile()))
  /** The broker epoch for the clean-shutdown marker; -1 while the broker is not registered. */
  const life = { brokerEpoch: () => -1 }
  const { online, offlinePaths, first, metadata } = openLogDirs(
    environment,
    config,
    { isLocal, newClusterId },
    (directory) => {
      // A start that ends while it waits for a controller has lost nothing, and leaves the previous epoch in place.
      const unregistered = isLocal ? -1 : directory.previousBrokerEpoch
      shutdownHooks.push(() => directory.close(life.brokerEpoch() < 0 ? unregistered : life.brokerEpoch()))
    },
  )
  shutdownHooks.push(() => metadata?.lock?.release())
  return { environment, directories: online, offlinePaths, first, metadata, clusterId: first.clusterId, life }
}

/** Before the controller or a log acts on the time. */
function resumeClock({ host, clock }: Base, { first }: Storage): void {
  const savedMs = readSavedTime(host, first.path)
  if (savedMs !== null) clock.resume(savedMs)
}

/** Before any listener opens. Records wait in a local file until the replicas run. */
async function openAudit({ host, config, logins, shutdownHooks }: Base, storage: Storage): Promise<AuditLog | null> {
  if (!config.get('milena.audit.enable')) return null
  const loaded = await import('../security/audit/audit-log.ts')
  const paths = storage.directories.map(({ path }) => path)
  const audit = new loaded.AuditLog(host, config, paths)
  shutdownHooks.push(() => audit.close())
  logins.subscribe(
    ({ isAccepted, peer: { host: clientHost, port: clientPort, listener }, user, mechanism, reason }) => {
      if (!isAccepted) audit.loginFailed({ user, clientHost, clientPort, listener, mechanism, reason })
    },
  )
  return audit
}

/** The controller and the registration need the bound addresses. Nothing is read before `serve`. */
async function takePorts(
  { host, config, hostOf, budgets, shutdownHooks, sasl, tls, logins, listeners: { interBroker } }: Base,
  plan: ListenerPlan,
) {
  const quotas = new Quotas(host.clock, config)
  const { network, clock, timers, slabs, logger } = hostOf('network')
  const protectedListener = plan.clients.length > 1 ? interBroker : null
  const limits = serverLimits(config, { clock, network, logger }, protectedListener)
  const createServer = (isController = false) => {
    const admission = quotas.connections
    const options = {
      network,
      clock,
      timers,
      slabs,
      logger,
      descriptors: host.descriptors,
      isController,
      ...budgets,
      limits,
      admission,
    }
    const server = new Server(options)
    shutdownHooks.push(() => server.close())
    return server
  }
  const open = async (server: Server, { listen, advertise, protocol }: PlannedListener): Promise<OpenListener> => {
    const maxLoginFrameSize = sasl?.maxLoginFrameSize(listen.name)
    const { port } = await server.listen(listen.name, listen, {
      protocol,
      maxLoginFrameSize,
      tls: tls?.securityOf(listen.name, logins),
    })
    const address = { ...listen, port }
    if (advertise === null) return { address, advertised: null }
    // Port 0 has become whichever was free.
    const reached = { host: advertise.host || (await network.ownName()), port: advertise.port || port }
    return { address, advertised: { ...advertise, ...reached } }
  }
  const clients = createServer()
  const listeners: OpenListener[] = []
  for (const planned of plan.clients) listeners.push(await open(clients, planned))
  const controller = plan.controller === null ? null : createServer(true)
  const controllerListener = plan.controller && controller && (await open(controller, plan.controller)).advertised
  const advertised = [...listeners.map((one) => one.advertised), controllerListener]
  config.setAdvertisedPorts((name) => advertised.find((one) => one?.name === name)?.port)
  return { quotas, clients, listeners, controller, controllerListener }
}

/** The way to the controller, which may run in this process, and the image that it feeds. */
async function openControlPlane(
  base: Base,
  backend: MetadataBackend,
  storage: Storage,
  ports: Ports,
): Promise<ControlPlane> {
  const advertised = ports.listeners.flatMap((listener) => listener.advertised ?? [])
  const endpoints = { advertised, controllerListener: ports.controllerListener }
  return new ControlPlane(base, await backend.open(storage, endpoints), storage, endpoints)
}

/** What the controller's listener needs, and the settings that follow the image. */
function createControlServices(
  base: Base,
  storage: Storage,
  ports: Ports,
  control: Control,
  audit: Audit,
): ControlServices {
  const { config, nodeId, loggers, hostOf, sasl, logins } = base
  const { environment, clusterId } = storage
  const { quotas, controllerListener } = ports
  const { metadata, lifecycle } = control
  if (sasl !== null) metadata.subscribe((image, delta) => sasl.apply(image, delta))
  const telemetry = new ClientTelemetry(hostOf('handlers'), {
    maxSize: () => config.get('telemetry.max.bytes'),
    areMetricsServed: (config.get('milena.http.listeners') ?? []).length > 0,
  })
  const limitCpu = (percent: number | null) => quotas.limitCpu(base.host, percent, base.listeners.interBroker)
  base.shutdownHooks.push(() => limitCpu(null))
  // The first subscriber, so that all others find the image's settings in force.
  metadata.subscribe((image, delta) => {
    const cordoned = config.text('cordoned.log.dirs')
    config.apply(image.configs, delta.changedConfigs)
    base.tls?.onImage(image.brokers)
    // The controller needs this before it places the next topic.
    if (config.text('cordoned.log.dirs') !== cordoned) lifecycle.report()
    environment.options.producerIdExpirationMs = config.get('producer.id.expiration.ms')
    if (delta.quotasChanged) quotas.apply(image)
    quotas.limitBandwidth(config.get('milena.limit.bytes.per.second'))
    limitCpu(config.get('milena.limit.cpu.percent'))
    telemetry.apply(image, delta.changedConfigs)
  })
  return {
    host: hostOf('handlers'),
    loggers,
    requestLogger: loggers.named(LOGGERS.requests),
    config,
    clusterId,
    nodeId,
    controller: control.channel,
    activeController: control.activeController,
    metadata,
    sasl,
    tls: base.tls,
    logins,
    authorizer: new Authorizer(config, metadata),
    audit,
    quotas,
    telemetry,
    requestMetrics: new RequestMetrics(),
    controllerListener,
    servedApis: servedApis(controllerHandlers),
  }
}

/** Replicas follow the image, and coordinators the replicas: all of them are there before the first image is. */
function createReplicas(
  { config, nodeId, hostOf, shutdownHooks, listeners, peerSecurity }: Base,
  storage: Storage,
  control: Control,
) {
  const { channel, metadata, sender } = control
  const host = hostOf('replicas')
  const listener = listeners.interBroker
  const router = new PeerRouter({ host, nodeId, metadata, listener, security: peerSecurity(listener) })
  shutdownHooks.push(() => router.close())
  metadata.subscribe((_image, delta) => router.onBrokersChanged(delta.changedBrokers))
  const calls = new PrivateCalls({ router, metadata, listener })
  control.usePeers(calls)
  const { directories, offlinePaths } = storage
  const replicas = createReplicaManager({
    host,
    config,
    metadata,
    channel,
    router,
    calls,
    sender,
    directories,
    offlinePaths,
  })
  shutdownHooks.push(() => replicas.stop())
  const retaining = { clock: host.clock, config, replicas, space: storage.environment.space }
  storage.environment.appliesRetention = (log) => appliesRetention(retaining, log)
  const createTopics: CreateTopics = (request) => channel.send('CreateTopics', request)
  const coordinators = createCoordinators(
    (part) => ({ host: hostOf(part), config, metadata, replicas, router, createTopics }),
    () => channel.send('AllocateProducerIds', sender()),
  )
  shutdownHooks.push(() => coordinators.shareCoordinator.close())
  shutdownHooks.push(() => coordinators.groups.close())
  shutdownHooks.push(() => coordinators.transactions.close())
  return { replicas, router, calls, coordinators, createTopics }
}

/** Only the library's Cluster gives a node this role: Broker.start refuses it. */
const isControllerOnly = ({ properties }: Base): boolean => properties['process.roles'] === 'controller'

/** The node never registers, so it is no broker to anybody. Its only listener is the controller's. */
async function asController({ nodeId }: Base, { clusterId }: Storage, ports: Ports, { failure }: Control) {
  await ports.clients.close()
  const listeners = [{ address: ports.controllerListener!, advertised: null }]
  return { clusterId, nodeId, listeners, httpListeners: [], serviceUrls: [], logDirs: [], failure }
}

/** The catalog and the keys in it, both idle until their first use. Needs a current image; logs need the ciphers. */
function createCatalog(base: Base, storage: Storage, { channel: controller, metadata }: Control, data: Data) {
  const { config, hostOf, masterKey: master, shutdownHooks } = base
  const { replicas, calls, createTopics } = data
  const catalog = new Catalog({ host: hostOf('catalog'), config, metadata, replicas, calls, createTopics })
  shutdownHooks.push(() => catalog.close())
  const host = hostOf('encryption')
  const directories = storage.directories.filter(({ isOffline }) => !isOffline).map(({ path }) => path)
  const encryption = new Encryption({ host, config, metadata, controller, catalog, calls, master, directories })
  shutdownHooks.push(() => encryption.stop())
  storage.environment.ciphers = encryption
  return { privateCalls: calls, catalog, encryption }
}

/** Needs the registration. The assembly awaits its `check` before the broker is unfenced, and so before it leads. */
function watchClock(base: Base, { first }: Storage, { metadata }: Control, { privateCalls: calls }: Cataloged) {
  const { host, clock, nodeId, shutdownHooks } = base
  const watch = new ClockWatch({ host, clock, nodeId, metadata, calls, directory: first.path })
  shutdownHooks.push(() => watch.stop())
  return watch
}

/** Registers with the controller. At a stop, the controlled shutdown runs while the replicas still work. */
async function register(storage: Storage, control: Control, { replicas }: Data) {
  const { lifecycle } = control
  replicas.onDirectoryOffline = () => lifecycle.report()
  const registeredEpoch = Number(control.metadata.image.brokers.get(control.sender().brokerId)?.epoch)
  replicas.recovery.wasCleanRestart = storage.directories.every((one) => one.previousBrokerEpoch === registeredEpoch)
  await control.register()
  // Read at the stop, because the broker may have registered again by then.
  storage.life.brokerEpoch = () => (replicas.isInDoubt ? -1 : Number(lifecycle.brokerEpoch))
}

/**
 * Runs after the registration, which moves every leader epoch: coordinators would otherwise load their logs twice.
 * Resolves when all recovered records are on disk; no client may see them earlier.
 */
async function startReplicas({ directories }: Storage, { metadata }: Control, { replicas }: Data) {
  metadata.subscribe((image, delta) => replicas.apply(image, delta))
  await replicas.start(metadata.image)
  for (const directory of directories) await directory.whenRecovered()
}

function freeFullFollowers(base: Base, { environment }: Storage, { replicas }: Data, cataloged: Cataloged): void {
  const timer = startUrgentRetention({
    host: base.host,
    replicas,
    space: environment.space,
    calls: cataloged.privateCalls,
  })
  base.shutdownHooks.push(() => timer.cancel())
}

/** Compaction in the background, now that the logs are open. */
function startCleaner({ config, hostOf, shutdownHooks }: Base, { environment, directories }: Storage): LogCleaner {
  const settings = () => cleanerSettings(config)
  const cleaner = new LogCleaner({ ...environment, host: hostOf('cleaner') }, directories, settings)
  cleaner.start()
  shutdownHooks.push(() => cleaner.stop())
  return cleaner
}

/** The scrub touches no file until some seconds after the start. */
function startScrubber({ config, hostOf, shutdownHooks }: Base, { directories }: Storage): Scrubber {
  const scrubber = new Scrubber(hostOf('storage'), directories, () => scrubSettings(config))
  scrubber.start()
  shutdownHooks.push(() => scrubber.stop())
  return scrubber
}

/** What handlers reach. */
function createServices(
  base: Base,
  controlServices: ControlServices,
  control: Control,
  data: Data,
  cataloged: Cataloged,
): Services {
  const { host, config, hostOf, shutdownHooks } = base
  const { metadata } = controlServices
  const { replicas, router, coordinators, createTopics } = data
  const { shareState, verifier } = coordinators
  const { requests: requestMemory, responses: consumerMemory } = base.budgets
  const { catalog, privateCalls: calls } = cataloged
  const { nodeId } = controlServices
  const queueStorage = new StorageQuota({ host: hostOf('service'), nodeId, config, metadata, replicas, catalog, calls })
  shutdownHooks.push(() => queueStorage.stop())
  const validations = new ValidationQueue(host, requestMemory)
  const producing = { replicas, router, verifier, requestMemory, validations, queueStorage }
  const shares = createSharePartitions({
    ...producing,
    host: hostOf('shares'),
    config,
    metadata,
    shareState,
    calls,
    encryption: cataloged.encryption,
    createTopics,
  })
  const followerMemory = new MemoryBudget(FOLLOWER_FETCH_MEMORY)
  shutdownHooks.push(() => shares.close())
  const sessionless = new SessionlessDelivery({
    host,
    nodeId,
    metadata,
    replicas,
    responseMemory: consumerMemory,
    calls,
    shares,
  })
  shutdownHooks.push(() => sessionless.close())
  const { producerIds } = coordinators
  const producer = new BrokerProducer({ ...producing, host, config, metadata, producerIds })
  shutdownHooks.push(() => producer.close())
  const deduplication = new Deduplication({ host, config, metadata, replicas, calls, queueStorage })
  shutdownHooks.push(() => deduplication.close())
  const { encryption } = cataloged
  const delay = new Delay({ host, config, metadata, replicas, calls, producerIds, encryption, createTopics })
  shutdownHooks.push(() => delay.close())
  const storageLimit = new StorageLimit({ host: hostOf('storage'), config, metadata, replicas, calls })
  shutdownHooks.push(() => storageLimit.stop())
  return {
    ...controlServices,
    ...producing,
    responseMemory: consumerMemory,
    fetches: new FetchService({ clock: host.clock, replicas, metadata, consumerMemory, followerMemory }),
    fetchSessions: new FetchSessions(config.get('max.incremental.fetch.session.cache.slots'), host.clock, host.random),
    ...coordinators,
    ...cataloged,
    shares,
    servedApis: servedApis(clientHandlers(control.sharedListener)),
    sessionless,
    producer,
    deduplication,
    delay,
    storageLimit,
  }
}

/** On every node, with or without a REST listener. */
function authorizeClosedQueues({ shutdownHooks }: Base, services: Services): void {
  if (!services.authorizer.isEnabled) return
  const closedQueues = new ClosedQueues(services)
  services.authorizer.source = closedQueues
  shutdownHooks.push(() => closedQueues.stop())
}

/** The listeners open last and close first, so that no request meets a part that is stopping. */
function serve({ shutdownHooks }: Base, { clients }: Ports, { sharedListener }: Control, services: Services): void {
  clients.serve(new Dispatch(services, [...clientHandlers(sharedListener), ...privateHandlers]))
  shutdownHooks.push(() => clients.close())
}

/** Before the broker is unfenced, when it could be elected. */
function watchHealth(base: Base, { environment }: Storage, { channel, lifecycle }: Control, services: Services) {
  const { config, metadata, router, replicas, privateCalls: calls } = services
  const { space, commits } = environment
  const [host, keys] = [base.hostOf('lifecycle'), services.encryption.keyWatch]
  const health = new Health({
    host,
    config,
    starvation: base.starvation,
    metadata,
    channel,
    lifecycle,
    router,
    calls,
    replicas,
    space,
    commits,
    keys,
  })
  base.shutdownHooks.push(() => health.stop())
  return health
}

function sendClientsAwayWhenIsolated(base: Base, { clients }: Ports, { lifecycle }: Control, { replicas }: Data): void {
  const timer = watchIsolation({
    host: base.hostOf('replicas'),
    reachesController: () => lifecycle.problem === null,
    partitions: () => replicas.partitions(),
    fetchWaitMs: base.config.get('replica.fetch.wait.max.ms'),
    disconnectClients: () => clients.disconnectAll(),
  })
  base.shutdownHooks.push(() => timer.cancel())
}

/** Brokers that start together do not warn of each other's absence. */
function logSettingProblems({ host, shutdownHooks }: Base, problems: () => string[], isSingleNode: boolean): void {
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
function runInstances(base: Base, { listeners }: Ports, control: Control, services: Services, logDir: string): void {
  const stop = runInstancesOnDemand({
    services: { ...services, host: base.hostOf('service') },
    listeners,
    interBrokerListener: base.listeners.interBroker,
    logDir,
    starvation: base.starvation,
    removeEtcdCluster: control.removeEtcdCluster,
  })
  base.shutdownHooks.push(stop)
}

/** After the Kafka listeners, whose start it must not delay. */
async function openRestService(
  { config, hostOf, shutdownHooks }: Base,
  { isAlone }: Control,
  { services, localClient }: { services: Services; localClient: LocalClient },
  logDir: string,
) {
  const serviceFamilies: (Family | (() => Promise<Family[]>))[] = []
  if ((config.get('milena.service.listeners') ?? []).length === 0) {
    shutdownHooks.push(reconcileOnDemand({ ...services, host: hostOf('service') }, localClient))
    return { serviceUrls: [], serviceFamilies }
  }
  const { openService } = await import('../../service/service.ts')
  const serviceUrls = await openService({
    services: { ...services, host: hostOf('service') },
    localClient,
    metrics: serviceFamilies,
    shutdownHooks,
    logDir,
    isSingleNode: isAlone && config.get('offsets.topic.replication.factor') === 1,
  })
  return { serviceUrls, serviceFamilies }
}

/** /readyz reports ready from here on, and stops doing so before any other part shuts down. */
function serveHttp(
  { budgets, shutdownHooks }: Base,
  http: OperatorHttp,
  sources: Omit<MetricSources, 'budgets'>,
): void {
  // The keys are released values of the metrics' `kind` label.
  http.serve({
    ...sources,
    budgets: new Map([
      ['requests', budgets.requests],
      ['answers', budgets.responses],
    ]),
  })
  shutdownHooks.push(() => http.stopping())
}
