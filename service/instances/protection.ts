// An instance listens on its nodes' hosts, so it must be at least as closed as they are.

import type { ServicePort } from '../../broker/api/service-port.ts'
import type { Instance } from './definition.ts'

/** What this node requires of its own clients, and an instance with this protocol does not. */
export function missingProtection(services: ServicePort, protocol: Instance['protocol']): 'logins' | 'TLS' | null {
  const { needsLogin, needsTls } = services.protection()
  if (needsLogin && protocol === 'PLAINTEXT') return 'logins'
  return needsTls && protocol !== 'SASL_SSL' ? 'TLS' : null
}
