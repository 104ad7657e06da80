// The composition root: a broker, put together in the order of docs/ARCHITECTURE.md.
// `assemble` names the steps; below it they follow, each with why it stands where it does. A step gets what those
// before it have made, and nothing reaches forward.
//
// Each part that must be ended says how as soon as it is there, so that a step that fails leaves nothing behind.
// Endings run latest first: a part goes before what it stands on.

import type { Host } from '../host/host.ts'
import type { Address } from '../host/network.ts'
import { LogCleaner } from '../storage/cleaner/log-cleaner.ts'
import { createStorageEnvironment } from '../storage/environment.ts'
import { BrokerConfig } from './config/broker-config.ts'
import { cleanerSettings } from './config/cleaner-settings.ts'
import { createLoggers, LOGGERS } from './config/loggers.ts'
import type { Properties } from './config/properties.ts'
import { unusableSettings } from './config/unusable-settings.ts'
import { ControlPlane, chooseHome } from './control-plane/control-plane.ts'
import type { MetadataHome } from './control-plane/home.ts'
import { Startup } from './control-plane/startup.ts'
import { createCoordinators } from './coordinator/coordinators.ts'
import type { CreateTopics } from './coordinator/runtime/internal-topic.ts'
import { Dispatch } from './dispatch.ts'
import { FetchService } from './fetch/fetch-service.ts'
import { FetchSessions } from './fetch/fetch-sessions.ts'
import { servedApis } from './handlers/handler.ts'
import { controllerHandlers, handlers } from './handlers/table.ts'
import { OperatorHttp } from './http/operator-http.ts'
import { openLogDirs } from './log-dirs/open-log-dirs.ts'
import { RequestMetrics } from './metrics/request-metrics.ts'
import type { MetricSources } from './metrics/sources.ts'
import {
  checkHosts,
  type ListenerAddress,
  type ListenerPlan,
  type PlannedListener,
  parsePairs,
  planListeners,
} from './network/listeners.ts'
import { MemoryBudget } from './network/memory-budget.ts'
import { Server } from './network/server.ts'
import { requestMemory, serverLimits } from './network/server-limits.ts'
import { Router } from './peers/router.ts'
import { ValidationQueue } from './produce/validation-queue.ts'
import { Quotas } from './quotas/quotas.ts'
import { createReplicaManager } from './replication/create-replicas.ts'
import type { ControlServices, Services } from './services.ts'
import { createSharePartitions } from './share/share-services.ts'
import { ClientTelemetry } from './telemetry/client-telemetry.ts'

/** For the reads of all followers together: six fetches of the default replica.fetch.response.max.bytes. */
const FOLLOWER_FETCH_MEMORY = 64 * 1024 * 1024

/** What must be ended, latest first. */
export type ShutdownHook = () => void | Promise<void>

export interface OpenListener {
  /** The address that is bound. */
  readonly address: ListenerAddress
  /** The address given to clients; null if advertised.listeners omits this listener. */
  readonly advertised: ListenerAddress | null
}

/** What whoever started the broker may know of it. */
export interface BrokerFacts {
  readonly clusterId: string
  readonly nodeId: number
  readonly listeners: readonly OpenListener[]
  readonly httpListeners: readonly Address[]
  readonly logDirs: readonly string[]
  /** Resolves if the broker has to be stopped, with the reason. */
  readonly failure: Promise<Error>
}

/** Resolves when the broker serves. Where it throws, `endings` are the caller's to run, as at a stop. */
export async function assemble(
  host: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  signal?: AbortSignal,
): Promise<BrokerFacts> {
  const base = createBase(host, properties, shutdownHooks, signal)
  const { http, httpListeners } = await openHttp(base)
  const plan = readListeners(base)
  await checkHosts(host.network, plan)
  const home = chooseHome(base)
  const storage = openStorage(base, home, await home.clusterIdForNewDirectories())
  const ports = await takePorts(base, plan)
  const control = await openControlPlane(base, home, storage, ports)
  const controlServices = createControlServices(base, storage, ports, control)
  const data = createReplicas(base, storage, ports, control)
  await control.loadMetadata()
  ports.controller?.serve(new Dispatch(controlServices, controllerHandlers))
  await register(storage, control, data)
  await startReplicas(storage, control, data)
  const cleaner = startCleaner(base, storage)
  const services = createServices(base, controlServices, data)
  serve(base, ports, services)
  await control.unfence()
  const servers = ports.controller === null ? [ports.clients] : [ports.clients, ports.controller]
  const settingProblems = () => unusableSettings(base.config, control.metadata.image)
  for (const problem of settingProblems()) host.logger.warn(problem)
  serveHttp(base, http, { ...services, servers, environment: storage.environment, cleaner, settingProblems })
  const logDirs = storage.directories.map(({ path }) => path)
  return {
    clusterId: storage.clusterId,
    nodeId: base.nodeId,
    listeners: ports.listeners,
    httpListeners,
    logDirs,
    failure: control.failure,
  }
}

type Base = ReturnType<typeof createBase>
type Storage = ReturnType<typeof openStorage>
type Ports = Awaited<ReturnType<typeof takePorts>>
type Control = ControlPlane
type Data = ReturnType<typeof createReplicas>

/** What every step is given. */
function createBase(
  host: Host,
  properties: Properties,
  shutdownHooks: ShutdownHook[],
  signal: AbortSignal | undefined,
) {
  const config = new BrokerConfig(properties)
  const loggers = createLoggers(host.logger, config.get('milena.log.levels'))
  shutdownHooks.push(() => loggers.close())
  return {
    host,
    properties,
    config,
    nodeId: config.nodeId,
    loggers,
    /** The host as a part sees it: with its own logger. */
    hostOf: (part: keyof typeof LOGGERS): Host => ({ ...host, logger: loggers.named(LOGGERS[part]) }),
    /** Memory of what is on its way. A batch is a request's until it is written, so that storage counts with it too. */
    budgets: {
      requests: new MemoryBudget(requestMemory(config), (run) => host.timers.endOfTurn(run)),
      responses: new MemoryBudget(config.get('milena.queued.max.response.bytes')),
    },
    shutdownHooks,
    startup: new Startup(host, signal),
  }
}

/** Opened first and closed last: who asks is told that the broker starts, or stops, for as long as that takes. */
async function openHttp({ config, hostOf, shutdownHooks, startup }: Base) {
  const http = new OperatorHttp(hostOf('http'))
  http.waitingFor = () => startup.waitingFor
  shutdownHooks.push(() => http.close())
  const httpListeners = await http.listen(config.get('milena.http.listeners') ?? [])
  return { http, httpListeners }
}

/** Before anything is written: a mistake in the listeners leaves the disk as it is. */
function readListeners({ config }: Base): ListenerPlan {
  return planListeners(
    config.get('listeners'),
    config.get('advertised.listeners') ?? [],
    (config.get('controller.listener.names') ?? []).map((name) => name.toUpperCase()),
    parsePairs(config.get('listener.security.protocol.map').toUpperCase()),
  )
}

/** The log directories, locked: from here on no other process has them. */
function openStorage(
  { config, hostOf, budgets, shutdownHooks }: Base,
  { isLocal }: MetadataHome,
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
  /** Of this life, for the next one to tell; -1 while the broker is not registered. */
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

/** Before the controller, which is told where it is reached, and the registration. Nothing is read before `serve`. */
async function takePorts({ host, config, hostOf, budgets, shutdownHooks }: Base, plan: ListenerPlan) {
  const quotas = new Quotas(host.clock, config)
  const { network, clock, timers, slabs, logger } = hostOf('network')
  const limits = serverLimits(config, { clock, network, logger })
  const createServer = () => {
    const admission = quotas.connections
    const options = {
      network,
      clock,
      timers,
      slabs,
      logger,
      descriptors: host.descriptors,
      ...budgets,
      limits,
      admission,
    }
    const server = new Server(options)
    shutdownHooks.push(() => server.close())
    return server
  }
  const open = async (server: Server, { listen, advertise }: PlannedListener): Promise<OpenListener> => {
    const { port } = await server.listen(listen.name, listen)
    const address = { ...listen, port }
    if (advertise === null) return { address, advertised: null }
    // Port 0 has become whichever was free.
    const reached = { host: advertise.host || (await network.ownName()), port: advertise.port || port }
    return { address, advertised: { ...advertise, ...reached } }
  }
  const clients = createServer()
  const listeners: OpenListener[] = []
  for (const planned of plan.clients) listeners.push(await open(clients, planned))
  const controller = plan.controller === null ? null : createServer()
  const controllerListener = plan.controller && controller && (await open(controller, plan.controller)).advertised
  const advertised = [...listeners.map((one) => one.advertised), controllerListener]
  config.setAdvertisedPorts((name) => advertised.find((one) => one?.name === name)?.port)
  return { quotas, clients, listeners, controller, controllerListener }
}

/** The way to the controller, which may run in this process, and the image that it feeds. */
async function openControlPlane(base: Base, home: MetadataHome, storage: Storage, ports: Ports): Promise<ControlPlane> {
  const advertised = ports.listeners.flatMap((listener) => listener.advertised ?? [])
  const endpoints = { advertised, controllerListener: ports.controllerListener }
  return new ControlPlane(base, await home.open(storage, endpoints), storage, endpoints)
}

/** What the controller's listener needs, and the settings that follow the image. */
function createControlServices(base: Base, storage: Storage, ports: Ports, control: Control): ControlServices {
  const { config, nodeId, loggers, hostOf } = base
  const { environment, clusterId } = storage
  const { quotas, controllerListener } = ports
  const { metadata, lifecycle } = control
  const telemetry = new ClientTelemetry(hostOf('handlers'), {
    maxSize: () => config.get('telemetry.max.bytes'),
    areMetricsServed: (config.get('milena.http.listeners') ?? []).length > 0,
  })
  // The first to hear of an image, so that all others find its settings in force.
  metadata.subscribe((image, delta) => {
    const cordoned = config.text('cordoned.log.dirs')
    config.apply(image.configs, delta.changedConfigs)
    // The next topic is to be placed by it.
    if (config.text('cordoned.log.dirs') !== cordoned) lifecycle.report()
    environment.options.producerIdExpirationMs = config.get('producer.id.expiration.ms')
    if (delta.quotasChanged) quotas.apply(image)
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
    quotas,
    telemetry,
    requestMetrics: new RequestMetrics(),
    controllerListener,
    servedApis: servedApis(controllerHandlers),
  }
}

/** Replicas follow the image, and coordinators the replicas: all of them are there before the first image is. */
function createReplicas(
  { config, nodeId, hostOf, shutdownHooks }: Base,
  storage: Storage,
  ports: Ports,
  control: Control,
) {
  const { channel, metadata, sender } = control
  const host = hostOf('replicas')
  const router = new Router({ host, nodeId, metadata, listener: interBrokerListener(config, ports.listeners) })
  shutdownHooks.push(() => router.close())
  metadata.subscribe((_image, delta) => router.onBrokersChanged(delta.changedBrokers))
  const { directories, offlinePaths } = storage
  const replicas = createReplicaManager({ host, config, metadata, channel, router, sender, directories, offlinePaths })
  shutdownHooks.push(() => replicas.stop())
  const createTopics: CreateTopics = (request) => channel.send('CreateTopics', request)
  const coordinators = createCoordinators(
    (part) => ({ host: hostOf(part), config, metadata, replicas, router, createTopics }),
    () => channel.send('AllocateProducerIds', sender()),
  )
  shutdownHooks.push(() => coordinators.shareCoordinator.close())
  shutdownHooks.push(() => coordinators.groups.close())
  shutdownHooks.push(() => coordinators.transactions.close())
  return { replicas, router, coordinators, createTopics }
}

/** As in Kafka; but a broker whose listeners all have other names, as a single node's may, uses its first. */
function interBrokerListener(config: BrokerConfig, listeners: readonly OpenListener[]): string {
  const names = listeners.flatMap(({ advertised }) => advertised?.name ?? [])
  const wanted = config.get('inter.broker.listener.name')?.toUpperCase()
  return wanted ?? names.find((name) => name === config.get('security.inter.broker.protocol')) ?? names[0]!
}

/** Until the controller has taken it in, the broker is nobody. At a stop it says so while all behind it still works. */
async function register(storage: Storage, control: Control, { replicas }: Data) {
  const { lifecycle } = control
  replicas.onDirectoryOffline = () => lifecycle.report()
  await control.register()
  // Asked for at the stop: the controller may have it register anew.
  storage.life.brokerEpoch = () => Number(lifecycle.brokerEpoch)
}

/**
 * Not before the registration, which moves every leader epoch: coordinators would load their logs twice. What has been
 * recovered is on disk when it resolves: before that nobody may be told of it.
 */
async function startReplicas({ directories }: Storage, { metadata }: Control, { replicas }: Data) {
  metadata.subscribe((image, delta) => replicas.apply(image, delta))
  await replicas.start(metadata.image)
  for (const directory of directories) await directory.whenRecovered()
}

/** Compaction in the background, now that the logs are open. */
function startCleaner({ config, hostOf, shutdownHooks }: Base, { environment, directories }: Storage): LogCleaner {
  const settings = () => cleanerSettings(config)
  const cleaner = new LogCleaner({ ...environment, host: hostOf('cleaner') }, directories, settings)
  cleaner.start()
  shutdownHooks.push(() => cleaner.stop())
  return cleaner
}

/** What handlers reach. */
function createServices(base: Base, controlServices: ControlServices, data: Data): Services {
  const { host, config, hostOf, shutdownHooks } = base
  const { metadata } = controlServices
  const { replicas, router, coordinators, createTopics } = data
  const { shareState, verifier } = coordinators
  const { requests: requestMemory, responses: consumerMemory } = base.budgets
  const producing = { replicas, router, verifier, requestMemory, validations: new ValidationQueue(host, requestMemory) }
  const shares = createSharePartitions({
    ...producing,
    host: hostOf('shares'),
    config,
    metadata,
    shareState,
    createTopics,
  })
  const followerMemory = new MemoryBudget(FOLLOWER_FETCH_MEMORY)
  shutdownHooks.push(() => shares.close())
  return {
    ...controlServices,
    ...producing,
    responseMemory: consumerMemory,
    fetches: new FetchService({ clock: host.clock, replicas, metadata, consumerMemory, followerMemory }),
    fetchSessions: new FetchSessions(config.get('max.incremental.fetch.session.cache.slots'), host.clock, host.random),
    ...coordinators,
    shares,
    servedApis: servedApis(handlers),
  }
}

/** The doors open, and close first: nobody is answered while the parts behind the answers go. */
function serve({ shutdownHooks }: Base, { clients }: Ports, services: Services): void {
  clients.serve(new Dispatch(services, handlers))
  shutdownHooks.push(() => clients.close())
}

/** Ready, in the eyes of who supervises the process; at a stop no more, before anything else is ended. */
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
