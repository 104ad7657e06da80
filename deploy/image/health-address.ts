// Where the health check finds the broker. The check runs as a process of its own and does not see the broker's
// arguments, so the start leaves it the address in a file. /dev/shm is writable even if the root is read-only.

import { readFileSync, writeFileSync } from 'node:fs'

const FILE = '/dev/shm/milena-http-listeners'
/** Only on loopback, because this listener has no login. */
export const DEFAULT_HTTP_LISTENER = 'http://127.0.0.1:9644'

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
