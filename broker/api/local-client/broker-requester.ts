// The broker as a caller. ACLs do not restrict it. Handlers import this file, because the local client imports them.

import { BROKER_PRINCIPAL, NO_GROUPS } from '../../../protocol/acl.ts'
import type { Requester } from '../../security/audit/audit.ts'

export const BROKER: Requester = {
  principal: BROKER_PRINCIPAL,
  groups: NO_GROUPS,
  clientHost: '127.0.0.1',
  clientPort: 0,
  listener: 'INTERNAL',
  clientId: 'milena',
}
