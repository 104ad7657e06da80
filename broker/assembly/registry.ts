// Opens the listeners of the schema registry, with the logins that the node's Kafka listeners call for.

import type { ServiceLogins } from '../../service/api/registry/service-users.ts'
import { RegistryOnDemand } from '../../service/registry/on-demand.ts'
import type { LocalClient } from '../api/local-client/local-client.ts'
import type { Services } from '../api/services.ts'
import { ListenerError } from '../network/listeners.ts'
import { SECURITY_PROTOCOLS } from '../network/security-protocol.ts'
import type { NodeSetup } from './setup.ts'
import { drain } from './shutdown.ts'

/** Throws ListenerError before the node has joined its cluster, though the registry opens much later. */
export function checkRegistrySettings(node: NodeSetup): void {
  if (servesRegistry(node)) saslListenerOf(node)
}

const servesRegistry = ({ config }: NodeSetup): boolean => (config.get('milena.registry.listeners') ?? []).length > 0

/** On every node, because records are validated and shown also where the registry has no listener. */
export function createRegistry({ hostOf, shutdownHooks }: NodeSetup, services: Services, localClient: LocalClient) {
  const registry = new RegistryOnDemand({ ...services, host: hostOf('service') }, localClient)
  services.schemaValidation.source = registry
  shutdownHooks.push(() => registry.close())
  return registry
}

/** After the REST service, whose users can log in too. Resolves to the URLs that are served. */
export async function openRegistry(
  node: NodeSetup,
  services: Services,
  registry: RegistryOnDemand,
  serviceLogins: ServiceLogins | null,
): Promise<readonly string[]> {
  if (!servesRegistry(node)) return []
  const { RegistryListeners } = await import('../../service/api/registry/listeners.ts')
  const saslListener = saslListenerOf(node)
  const listeners = new RegistryListeners({
    services: { ...services, host: node.hostOf('service') },
    registry,
    isOpen: () => !services.protection().needsLogin,
    sasl: saslListener === null ? null : node.sasl!.httpLogins(saslListener),
    serviceLogins,
  })
  node.drainHooks.push(() => listeners.close())
  node.shutdownHooks.push(() => drain(node.drainHooks))
  return await listeners.open()
}

/** The logins between brokers may rely on a private network, so they count only if the node has no other listener. */
function saslListenerOf({ config, listeners }: NodeSetup): string | null {
  const operator = config.get('milena.operator.listener')?.toUpperCase()
  const usable = listeners.clients
    .filter(({ listen, protocol }) => SECURITY_PROTOCOLS[protocol].usesSasl && listen.name !== operator)
    .map(({ listen }) => listen.name)
  const named = config.get('milena.registry.sasl.listener')?.toUpperCase()
  if (named === undefined) {
    return usable.find((name) => name !== listeners.interBroker || listeners.clients.length === 1) ?? null
  }
  if (usable.includes(named)) return named
  throw new ListenerError(`milena.registry.sasl.listener is ${named}, which is no SASL listener for clients`)
}
