// A web page can point its own name at a private address, and its visitor's browser then lets it read the responses
// from there. A listener without logins can tell such a request only by the name in its Host header.

import type { HttpRequest } from './http.ts'
import { isLoopback } from './ip-address.ts'

/** Addresses, and names that the public DNS cannot have. */
const PRIVATE_HOST = /^([\d.]+|\[.*\]|[\w-]+|[\w.-]+\.(localhost|local|internal|svc))$/

export const REBINDING_REFUSAL = 'A public name in the Host header is refused, against DNS rebinding. Use the address.'

/** `ownHosts`: the public names that belong to this node. */
export function namesPublicHost({ headers }: HttpRequest, ownHosts: readonly string[] = []): boolean {
  const host = headers['host']?.toLowerCase().replace(/\.?(:\d+)?$/, '')
  return host !== undefined && !PRIVATE_HOST.test(host) && !ownHosts.some((own) => own.toLowerCase() === host)
}

/** Whether the request has come to a loopback listener. `hosts` are those of all listeners, as their URLs have them. */
export function isAtLoopback({ local }: HttpRequest, hosts: readonly string[]): boolean {
  return isLoopback(local.host) && hosts.some((host) => isLoopback(host.replace(/^\[|\]$/g, '')))
}
