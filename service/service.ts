// The message service of one node (docs/reference/rest.md). It is loaded only if milena.service.listeners is set, and
// only once the Kafka listeners serve.

import { type IdentityProvider, ListenerError, type ServicePort } from '../broker/api/service-port.ts'
import { Arrivals } from '../host/scheduling/arrivals.ts'
import { REGISTRY_PREFIX, ServiceListeners } from './api/listeners.ts'
import { startThrottleCleaner } from './api/milena/cluster/throttle-cleaner.ts'
import type { ServiceLogins } from './api/registry/service-users.ts'
import type { RunningParts } from './api/route-table.ts'
import { CallCounts } from './http/call-counts.ts'
import { Identity } from './identity/identity.ts'
import { chosenProvider } from './identity/oidc/chosen-provider.ts'
import { startRoleExpiry } from './identity/oidc/role-expiry.ts'
import { PasswordChecks } from './identity/password-checks.ts'
import { PROJECTS } from './identity/user-store.ts'
import { guardInstances } from './instances/guards.ts'
import { Keys } from './keys/keys.ts'
import { startKeyPurge } from './keys/purge.ts'
import { sampleOnDemand } from './monitoring/on-demand.ts'
import { Monitor } from './monitoring/overview/monitor.ts'
import type { ServiceParts } from './parts.ts'
import { startQueues } from './queues/queues.ts'
import { Shares } from './shares/shares.ts'

export interface ServiceOptions extends Omit<ServiceParts, 'userStore' | 'shares' | 'arrivals' | 'signingKeys'> {
  /** Gets the hook that drains the listeners. */
  readonly drainHooks: ServiceParts['shutdownHooks']
  /** Where a generated password is written. */
  readonly logDir: string
  readonly isSingleNode: boolean
  /** Those that SASL trusts, by listener name. */
  readonly identityProviders: ReadonlyMap<string, IdentityProvider>
}

export interface OpenService {
  /** The URLs that are served. */
  readonly urls: readonly string[]
  /** With which the service's users log in to the schema registry; null if no URL is served. */
  readonly logins: ServiceLogins | null
  /** What the routes work with; null likewise. */
  readonly parts: RunningParts | null
}

/** Rejects with ListenerError or NetworkError. */
export async function openService(options: ServiceOptions): Promise<OpenService> {
  const { services, metrics, shutdownHooks } = options
  const { host, config, catalog } = services
  if (host.configDisk !== undefined && config.get('milena.service.admin.password') === null) {
    throw new ListenerError('a broker in memory cannot write a password file: set milena.service.admin.password')
  }
  const listeners = new ServiceListeners(services)
  options.drainHooks.push(() => listeners.close())
  await listeners.open()
  if (listeners.urls.length === 0) return { urls: [], logins: null, parts: null }

  const isFirstStart = !catalog.exists
  const identity = new Identity(services, options.logDir, chosenProvider(services, options.identityProviders))
  shutdownHooks.push(() => identity.close())
  const roleExpiry = startRoleExpiry(services)
  shutdownHooks.push(() => roleExpiry.stop())
  const counts = new CallCounts()
  const shares = new Shares(services)
  metrics.push(counts.family(), shares.family())
  catalog.subscribe(PROJECTS, (id, project) => {
    if (project === undefined) counts.forget(id)
  })
  shutdownHooks.push(startThrottleCleaner(options))
  const keys = new Keys(services)
  guardInstances(catalog, identity.userStore, keys)
  shutdownHooks.push(startKeyPurge(services, keys))
  const arrivals = new Arrivals(host)
  shutdownHooks.push(() => arrivals.stop())
  const queues = startQueues({
    ...options,
    shares,
    arrivals,
    userStore: identity.userStore,
    signingKeys: identity.keys,
  })
  shutdownHooks.push(sampleOnDemand(queues))
  const monitor = new Monitor(services)
  shutdownHooks.push(() => monitor.stop())
  const logins = { identity, passwordChecks: new PasswordChecks(identity, shares) }
  const parts = { ...logins, counts, keys, queues, monitor }
  listeners.serve({
    rest: async () => (await import('./api/route-table.ts')).createDispatcher(parts),
    sqs: async () => (await import('./api/sqs/table.ts')).createSqsDispatcher(identity, counts, queues),
    registry: async () =>
      (await import('./api/registry/table.ts')).createServiceMount(queues, identity, counts, REGISTRY_PREFIX),
  })

  for (const url of listeners.urls) host.logger.info('the console and the REST API are served', { at: url })
  warnOfExposure(services, listeners.urls)
  // A script may read the password file as soon as the node is up. In a cluster the setup may need later nodes.
  if (isFirstStart && options.isSingleNode) await identity.attempted
  return { urls: listeners.urls, logins, parts }
}

function warnOfExposure({ host: { logger }, config, authorizer }: ServicePort, urls: readonly string[]): void {
  const exposed = 'Kafka clients can reach the queues of all projects'
  if (!authorizer.isEnabled) {
    if (!config.get('milena.service.private')) logger.warn(`${exposed}, because authorizer.class.name is not set`)
  } else if (config.get('allow.everyone.if.no.acl.found')) {
    logger.warn(`${exposed} unless the cluster resource has an ACL, because allow.everyone.if.no.acl.found is true`)
  }
  for (const url of urls.filter((one) => !/^(https:|http:\/\/(127\.[\d.]+|localhost|\[::1\]):)/.test(one))) {
    logger.warn('passwords and tokens cross the network unencrypted; use https', { at: url })
  }
}
