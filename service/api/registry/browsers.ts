// Keeps web pages away from the registry's listeners. A registry without logins trusts whoever can reach its port,
// and a page can make its visitor's browser do that.

import type { HttpRequest } from '../../../host/http.ts'

const LOOPBACK = /^(127\.[\d.]+|localhost|\[::1\])$/
/** Addresses, and names that the public DNS cannot have. */
const PRIVATE_HOST = /^([\d.]+|\[.*\]|[\w-]+|[\w.-]+\.(localhost|local|internal))\.?(:\d+)?$/i

export const isLoopback = (name: string): boolean => LOOPBACK.test(name)

/** Why a request is refused; null if it is not. `isPrivate`: the registry is open, and only on this machine. */
export function browserRefusal({ method, headers }: HttpRequest, isPrivate: boolean): string | null {
  // The registry serves no page, so one with its origin has reached it by DNS rebinding.
  if (headers['origin'] !== undefined && method !== 'GET' && method !== 'HEAD') {
    return 'Web pages cannot change the registry, so a request with an Origin header is refused.'
  }
  const { host } = headers
  if (!isPrivate || host === undefined || PRIVATE_HOST.test(host)) return null
  return 'A registry on loopback refuses public names in the Host header, against DNS rebinding. Use 127.0.0.1.'
}
