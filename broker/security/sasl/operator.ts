// The logins at milena.operator.listener. They get the brokers' own principal, which no other login can produce.

import { BROKER_PRINCIPAL, NO_GROUPS } from '../../../protocol/acl.ts'
import type { ServerExchange } from './mechanism.ts'
import type { SaslSettings } from './settings.ts'

/** Throws ListenerError for a mechanism that would accept users whom tenants can create. */
export function operatorLogins(settings: SaslSettings, begin: () => ServerExchange): () => ServerExchange {
  if (settings.mechanism !== 'PLAIN' || settings.get('milena.sasl.plain.scram.users')) {
    throw settings.error('milena.operator.listener takes only PLAIN, with the users of its JAAS entry')
  }
  return () => {
    const exchange = begin()
    return async (token) => {
      const step = await exchange(token)
      return step.kind === 'accepted' ? { ...step, identity: { principal: BROKER_PRINCIPAL, groups: NO_GROUPS } } : step
    }
  }
}
