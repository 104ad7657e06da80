// Reads the configuration and creates what all later phases use. Nothing is written before this phase has ended, so a
// mistake in the listeners, or a key file or store that cannot be read, leaves the disk as it is.

import type { Host } from '../../host/host.ts'
import type { Loggers } from '../../host/logging/loggers.ts'
import { watchedLogger } from '../../host/logging/watched-logger.ts'
import { Failures } from '../../host/scheduling/failures.ts'
import { Starvation } from '../../host/scheduling/starvation.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { createLoggers, LOGGERS } from '../config/loggers.ts'
import type { Properties } from '../config/properties.ts'
import type { NodeContext } from '../controller/backends/backend.ts'
import { Startup } from '../controller/backends/startup.ts'
import { readListeners } from '../network/listener-setup.ts'
import { MemoryBudget } from '../network/memory-budget.ts'
import { ClusterClock } from '../network/peers/clock/cluster-clock.ts'
import { SECURITY_PROTOCOLS } from '../network/security-protocol.ts'
import { requestMemory } from '../network/server-limits.ts'
import { MasterKey } from '../security/encryption/master-key.ts'
import { ListenerLogins } from '../security/logins.ts'
import type { Sasl } from '../security/sasl/sasl.ts'
import type { CertificateExpiries } from '../security/tls/expiries.ts'
import type { NodeTls } from '../security/tls/node-tls.ts'
import { openTls } from '../security/tls/open-tls.ts'
import type { ShutdownHook } from './shutdown.ts'

export interface NodeSetup extends NodeContext {
  readonly clock: ClusterClock
  readonly loggers: Loggers
  /** One for each HTTP API. `drain` runs them. */
  readonly drainHooks: ShutdownHook[]
  /** A batch counts as request memory until it is written, so storage charges that budget too. */
  readonly budgets: { readonly requests: MemoryBudget; readonly responses: MemoryBudget }
  readonly masterKey: MasterKey
  readonly tls: NodeTls | null
  readonly sasl: Sasl | null
  readonly logins: ListenerLogins
  readonly certificates: CertificateExpiries
}

export interface SetupOptions {
  readonly signal?: AbortSignal | undefined
  /** For a check of the settings, which must not contact an identity provider. */
  readonly isOffline?: boolean
}

export async function setUpNode(
  machine: Host,
  properties: Properties,
  shutdownHooks: NodeContext['shutdownHooks'],
  { signal, isOffline = false }: SetupOptions = {},
): Promise<NodeSetup> {
  // No part reads the machine's clock directly.
  const clock = new ClusterClock(machine.clock)
  const failures = new Failures(clock)
  const host: Host = { ...machine, clock, failures, logger: watchedLogger(machine.logger, failures) }
  const config = new BrokerConfig(properties)
  const listeners = readListeners(config, config.role.isBrokerOnly && config.get('milena.core.listener.key') === null)
  const loggers = createLoggers(host.logger, config.get('milena.log.levels'))
  shutdownHooks.push(() => loggers.close())
  const hostOf: NodeContext['hostOf'] = (part) => ({ ...host, logger: loggers.named(LOGGERS[part]) })
  const starvation = new Starvation(host)
  shutdownHooks.push(() => starvation.stop())
  const node = { host, clock, properties, config, nodeId: config.nodeId, listeners, loggers, hostOf, shutdownHooks }
  const budgets = {
    requests: new MemoryBudget(requestMemory(config), (run) => host.timers.endOfTurn(run)),
    responses: new MemoryBudget(config.get('milena.queued.max.response.bytes')),
  }
  const startup = new Startup(host, signal)
  const masterKey = new MasterKey(host, config)

  const networkHost = hostOf('network')
  const tls = await openTls(networkHost, config, listeners)
  shutdownHooks.push(() => tls?.close())
  const certificates: CertificateExpiries = new Map(tls?.expiries())
  const logins = new ListenerLogins(networkHost)
  shutdownHooks.push(() => logins.close())
  const usesSasl = [...listeners.protocols.values()].some((protocol) => SECURITY_PROTOCOLS[protocol].usesSasl)
  const loaded = usesSasl ? await import('../security/sasl/sasl.ts') : null
  const saslOptions = { host: networkHost, config, listeners, logins, shutdownHooks, isOffline }
  const sasl = loaded && (await loaded.Sasl.open(saslOptions))
  const peerSecurity = (name: string) => ({ tls: tls?.clientOptionsOf(name), sasl: sasl?.clientFor(name) })
  return {
    ...node,
    drainHooks: [],
    starvation,
    budgets,
    startup,
    masterKey,
    tls,
    certificates,
    logins,
    sasl,
    peerSecurity,
  }
}
