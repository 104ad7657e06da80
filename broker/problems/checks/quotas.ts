// Clients that a quota or a limit of the broker holds back most of the time. They get no error, only slow responses.

import { isSameSecret } from '../../../client/connection/sasl/scram-keys.ts'
import { printable } from '../../../host/logging/log-line.ts'
import { truncated } from '../../network/clients/client.ts'
import type { Throttling } from '../../network/quotas/quotas.ts'
import { check, nodeSubject } from '../condition.ts'
import { firstFew } from './refusals.ts'

export const quotas = check({
  what: 'the quotas',
  conditions: {
    clients_throttled: {
      severity: 'warning',
      title: 'Quotas hold clients back',
      meaning:
        'Some clients have been throttled for at least half of the last minute. Consumers fall behind, and records ' +
        'can time out in their producers.',
      remedy:
        'If that is not intended, find the quota with `milena quotas list`, and raise it with `milena quotas set`. ' +
        'If the limit that this problem names is a broker property, change it with `milena configs set`.',
    },
  },
  start: ({ nodeId, config, quotas }) =>
    function* () {
      const coreKey = config.get('milena.core.listener.key')
      for (const [part, all] of quotas.throttling()) {
        if (all.length === 0) continue
        const detail = firstFew(all, ({ who, limit }) => `${textOf(who, coreKey)}: the limit is ${limit}`)
        const forMs = Math.max(...all.map((one) => one.forMs))
        yield { name: 'clients_throttled', subject: nodeSubject(nodeId), part, detail: printable(detail), forMs }
      }
    },
})

/** A node's further cores send its secret key as their client id. */
function textOf(who: Throttling['who'], coreKey: string | null): string {
  if (typeof who === 'string') return who
  if (coreKey !== null && isSameSecret(coreKey, who.clientId)) return 'a core of this node'
  return `client ${JSON.stringify(truncated(who.clientId))} of user ${truncated(who.user)}`
}
