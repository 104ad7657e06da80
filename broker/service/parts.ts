// What the parts of the message service are built from.

import type { LocalClient } from '../local-client/local-client.ts'
import type { Family } from '../metrics/exposition.ts'
import type { Services } from '../services.ts'
import type { Directory } from './identity/directory.ts'
import type { Shares } from './shares/shares.ts'

export interface ServiceParts {
  readonly services: Services
  readonly localClient: LocalClient
  readonly directory: Directory
  readonly shares: Shares
  /**
   * A secret MAC key that is the same on every node, and different for each purpose. It is available in the handler of
   * any authenticated call, and cached.
   */
  readonly signingKey: (purpose: string) => Uint8Array
  /** What is added here appears in /metrics. A function is called for each scrape, and must not reject. */
  readonly metrics: (Family | (() => Promise<Family[]>))[]
  /** Run in reverse order when the node stops, after the listeners have closed. */
  readonly shutdownHooks: (() => void | Promise<void>)[]
}
