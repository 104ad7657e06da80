// Stops the parts of a broker. Commands that build only a few parts use it too, without bundling the whole broker.

import type { Host } from '../../host/host.ts'

/** Stops one part of the broker. */
export type ShutdownHook = () => void | Promise<void>

/** Drains the listeners of all HTTP APIs at once, so that none accepts calls while another waits for its own. */
export async function drain(drainHooks: ShutdownHook[]): Promise<void> {
  await Promise.all(drainHooks.splice(0).map((hook) => hook()))
}

/** Runs every shutdown hook, even if one throws, and then throws the first error. */
export async function shutDown(host: Host, shutdownHooks: ShutdownHook[]): Promise<void> {
  const faults: unknown[] = []
  // The listeners close first, and timers alone do not keep the process alive.
  const held = host.hold?.()
  for (const hook of shutdownHooks.splice(0).reverse()) {
    try {
      await hook()
    } catch (error) {
      faults.push(error)
    }
  }
  held?.cancel()
  if (faults.length > 0) throw faults[0]
}
