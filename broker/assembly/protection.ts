// Derives a node's protection from its listeners and its authorizer.

import { SECURITY_PROTOCOLS } from '../network/security-protocol.ts'
import type { NodeProtection } from '../security/node-protection.ts'
import type { NodeSetup } from './setup.ts'

export function protectionOf({ config, listeners, tls }: NodeSetup): NodeProtection {
  const { clients, interBroker } = listeners
  // One listener with logins is enough: the others may be on a network that most clients cannot reach.
  const asksForLogins = clients.some(({ listen, protocol }) => {
    const { usesSasl, usesTls } = SECURITY_PROTOCOLS[protocol]
    return usesSasl || (usesTls && tls!.asksForCertificates(listen.name))
  })
  // The listener between brokers may rely on a private network, so it counts only if the node has no other.
  const outer = clients.filter(({ listen }) => listen.name !== interBroker || clients.length === 1)
  return {
    needsLogin: asksForLogins || config.get('authorizer.class.name') !== '',
    needsTls: outer.every(({ protocol }) => SECURITY_PROTOCOLS[protocol].usesTls),
  }
}
