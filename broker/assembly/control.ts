// Binds the ports, and creates the parts that the controller's listener needs before any replica runs.

import { servedApis } from '../api/handlers/handler.ts'
import { controllerHandlersOf } from '../api/handlers/table.ts'
import type { ControlServices } from '../api/services.ts'
import { LOGGERS } from '../config/loggers.ts'
import type { NodeEndpoints } from '../controller/backends/backend.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { delayLimitOf } from '../metadata/delay-limit.ts'
import { RequestMetrics } from '../metrics/request-metrics.ts'
import { ClientTelemetry } from '../metrics/telemetry/client-telemetry.ts'
import { ClientList } from '../network/clients/client-list.ts'
import type { OpenListener, PlannedListener } from '../network/listeners.ts'
import { PulledCalls } from '../network/peers/pulled-calls.ts'
import { Quotas } from '../network/quotas/quotas.ts'
import { Server } from '../network/server.ts'
import { serverLimits } from '../network/server-limits.ts'
import { Authorizer } from '../security/acl/authorizer.ts'
import type { Audit } from '../security/audit/audit.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

export interface BoundPorts extends NodeEndpoints {
  readonly quotas: Quotas
  readonly clients: Server
  readonly clientList: ClientList
  readonly listeners: readonly OpenListener[]
  /** Serves all of `controllerListeners`; null on a node that has none. */
  readonly controller: Server | null
  readonly controllerListeners: readonly OpenListener[]
}

/** The controller and the registration need the bound addresses. Nothing is read before `serve`. */
export async function takePorts(node: NodeSetup): Promise<BoundPorts> {
  const { host, config, hostOf, budgets, shutdownHooks, sasl, tls, logins, listeners: plan } = node
  const quotas = new Quotas(host.clock, config)
  const { network, clock, timers, slabs, logger } = hostOf('network')
  const protectedListener = plan.clients.length > 1 ? plan.interBroker : null
  const limits = serverLimits(config, hostOf('network'), protectedListener)
  const clientList = new ClientList(clock)
  logins.subscribe((login) => clientList.onLogin(login))
  const options = { network, clock, timers, slabs, logger, clientList, descriptors: host.descriptors }
  const createServer = (isController = false) => {
    const server = new Server({ ...options, ...budgets, isController, limits, admission: quotas.connections })
    shutdownHooks.push(() => server.close())
    return server
  }
  const open = async (server: Server, { listen, advertise, protocol }: PlannedListener): Promise<OpenListener> => {
    const maxLoginFrameSize = sasl?.maxLoginFrameSize(listen.name)
    const security = { protocol, maxLoginFrameSize, tls: tls?.securityOf(listen.name, logins) }
    const { port } = await server.listen(listen.name, listen, security)
    const address = { ...listen, port }
    if (advertise === null) {
      logger.warn(`advertised.listeners lacks ${listen.name}, so that listener's clients cannot reach this broker`)
      return { address, advertised: null }
    }
    // Port 0 has become whichever was free.
    const reached = { host: advertise.host || (await network.ownName()), port: advertise.port || port }
    return { address, advertised: { ...advertise, ...reached } }
  }
  const clients = createServer()
  const listeners: OpenListener[] = []
  for (const planned of plan.clients) listeners.push(await open(clients, planned))
  const controller = plan.controllers.length === 0 ? null : createServer(true)
  const controllerListeners: OpenListener[] = []
  for (const planned of plan.controllers) controllerListeners.push(await open(controller!, planned))
  const all = advertisedOf([...listeners, ...controllerListeners])
  config.setAdvertisedPorts((name) => all.find((one) => one.name === name)?.port)
  const endpoints = {
    advertised: advertisedOf(listeners),
    controllerListener: controllerListeners[0]?.advertised ?? null,
  }
  return { ...endpoints, quotas, clients, clientList, listeners, controller, controllerListeners }
}

const advertisedOf = (listeners: readonly OpenListener[]) => listeners.flatMap(({ advertised }) => advertised ?? [])

/** What the controller's listener needs, and the settings that follow the image. */
export function createControlServices(
  node: NodeSetup,
  storage: LogStorage,
  ports: BoundPorts,
  control: ControlPlane,
  audit: Audit,
): ControlServices {
  const { config, nodeId, loggers, hostOf, sasl, logins } = node
  const { environment, clusterId } = storage
  const { quotas } = ports
  const { metadata, lifecycle } = control
  if (sasl !== null) metadata.subscribe((image, delta) => sasl.apply(image, delta))
  const telemetry = new ClientTelemetry(hostOf('handlers'), {
    maxSize: () => config.get('telemetry.max.bytes'),
    areMetricsServed: (config.get('milena.http.listeners') ?? []).length > 0,
  })
  const limitCpu = (percent: number | null) => quotas.limitCpu(node.host, percent, node.listeners.interBroker)
  node.shutdownHooks.push(() => limitCpu(null))
  // The first subscriber, so that all others find the image's settings in force.
  metadata.subscribe((image, delta) => {
    const cordoned = config.text('cordoned.log.dirs')
    config.apply(image.configs, delta.changedConfigs)
    config.delayLimit = delayLimitOf(image)
    node.tls?.onImage(image.brokers)
    // The controller needs this before it places the next topic.
    if (config.text('cordoned.log.dirs') !== cordoned) lifecycle.report()
    environment.options.producerIdExpirationMs = config.get('producer.id.expiration.ms')
    environment.options.erasureDelayMs = config.get('milena.erasure.delay.ms')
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
    tls: node.tls,
    httpsTls: new Set(),
    certificates: node.certificates,
    logins,
    authorizer: new Authorizer(config, metadata),
    audit,
    quotas,
    telemetry,
    requestMetrics: new RequestMetrics(),
    clientList: ports.clientList,
    advertised: ports.advertised,
    controllerListeners: advertisedOf(ports.controllerListeners),
    voters: () => control.etcd?.voters ?? [],
    checkVoters: control.etcd?.checkVoters ?? (async () => []),
    pulledCalls: node.config.role.isControllerOnly ? new PulledCalls(node.host, metadata) : null,
    servedApis: servedApis(controllerHandlersOf(node.config.role)),
  }
}
