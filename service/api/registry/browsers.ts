// Keeps web pages away from the registry's listeners. A registry without logins trusts whoever can reach its port,
// and a page can make its visitor's browser do that.

import { parseServiceListener, type ServicePort } from '../../../broker/api/service-port.ts'
import { isAtLoopback, namesPublicHost, REBINDING_REFUSAL } from '../../../host/dns-rebinding.ts'
import type { HttpRequest } from '../../../host/http.ts'

/** Returns a function that says why a request is refused, or null if it is not. */
export function browserCheck({ config, metadata, nodeId }: ServicePort, admitsAnonymous: () => boolean) {
  const hosts = (config.get('milena.registry.listeners') ?? []).map((url) => parseServiceListener(url)!.name)
  // The image's default is a container's address, which nobody has chosen and which is often published on loopback.
  const isDefault = config.get('milena.registry.listeners.optional')
  const ownHosts = () => metadata.image.brokers.get(nodeId)?.endPoints.map(({ host }) => host)
  return (request: HttpRequest): string | null => {
    // The registry serves no page, so one with its origin has reached it by DNS rebinding.
    if (request.headers['origin'] !== undefined && request.method !== 'GET' && request.method !== 'HEAD') {
      return 'Web pages cannot change the registry, so a request with an Origin header is refused.'
    }
    const isPrivate = admitsAnonymous() && (isDefault || isAtLoopback(request, hosts))
    if (!isPrivate || !namesPublicHost(request, ownHosts())) return null
    return `${REBINDING_REFUSAL} To serve other machines under any name, set milena.registry.listeners=http://:PORT.`
  }
}
