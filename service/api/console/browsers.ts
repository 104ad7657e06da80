// Tells requests for the console, and requests that another site makes a browser send, from calls of the API.

import type { HttpRequest } from '../../../host/http.ts'

const isRead = (method: string): boolean => method === 'GET' || method === 'HEAD'

/** The name of the console's file that is requested; null for a call of the API. */
export function consoleFileOf({ method, path, headers }: HttpRequest): string | null {
  if (!isRead(method)) return null
  if (path.startsWith('/console/')) return path.slice('/console/'.length)
  if (path !== '/') return null
  // Keystone's clients read the version document at the same URL.
  const accept = headers['accept']?.toLowerCase() ?? ''
  return accept.includes('application/json') && !accept.includes('text/html') ? null : 'index.html'
}

/**
 * Whether a page of another origin sent a request that changes something. Such a page has no token, but it could guess
 * passwords through its visitor's browser. Clients that are not browsers send neither header.
 */
export function isCrossSiteChange({ method, headers }: HttpRequest, serviceUrl: string | null): boolean {
  if (isRead(method)) return false
  const site = headers['sec-fetch-site']
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  // Browsers send Sec-Fetch-Site only over HTTPS and to localhost.
  const origin = headers['origin']
  if (origin === undefined) return false
  const url = URL.parse(origin)
  if (url === null) return true
  return url.host !== headers['host']?.toLowerCase() && url.origin !== URL.parse(serviceUrl ?? '')?.origin
}
