// What the parts of the message service are built from.

import type { LocalClient, ServicePort } from '../broker/api/service-port.ts'
import type { Family } from '../host/metrics/exposition.ts'
import type { Arrivals } from '../host/scheduling/arrivals.ts'
import type { SigningKeys } from './identity/signing-keys.ts'
import type { UserStore } from './identity/user-store.ts'
import type { RegistryOnDemand } from './registry/on-demand.ts'
import type { Shares } from './shares/shares.ts'

export interface ServiceParts {
  readonly services: ServicePort
  readonly localClient: LocalClient
  readonly registry: RegistryOnDemand
  readonly userStore: UserStore
  readonly shares: Shares
  readonly arrivals: Arrivals
  /**
   * Secret MAC keys that are the same on every node, and different for each purpose. They are available in the handler
   * of any authenticated call, and cached.
   */
  readonly signingKeys: Pick<SigningKeys, 'signing' | 'accepted'>
  /** What is added here appears in /metrics. A function is called for each scrape, and must not reject. */
  readonly metrics: (Family | (() => Promise<Family[]>))[]
  /** Run in reverse order when the node stops, after the listeners have closed. */
  readonly shutdownHooks: (() => void | Promise<void>)[]
}
