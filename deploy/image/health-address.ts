// Where the health check finds the broker. The check runs as a process of its own and does not see the broker's
// arguments, so the start leaves it the address in a file. /dev/shm is writable even if the root is read-only.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'

const FILE = '/dev/shm/milena-http-listeners'
/** Only on loopback, because this listener has no login. */
export const DEFAULT_HTTP_LISTENER = 'http://127.0.0.1:9644'

/**
 * A listener that no other container on the host's network has. A free port alone could be taken before the broker
 * binds it, so the address is a random one of 127.0.0.0/8. Throws if the system has no such addresses.
 */
export async function ownHttpListener(): Promise<string> {
  const host = [127, randomInt(1, 255), randomInt(1, 255), randomInt(1, 255)].join('.')
  const server = createServer().listen(0, host)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return `http://${host}:${port}`
}

/** Throws if the file is needed and cannot be written. */
export function saveHttpListeners(listeners: string): void {
  if (listeners !== loadHttpListeners()) writeFileSync(FILE, listeners)
}

export function loadHttpListeners(): string {
  try {
    return readFileSync(FILE, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return DEFAULT_HTTP_LISTENER
    throw error
  }
}
