// Groups whose members are evicted again and again, from coordinator/group/model/evictions.ts.

import { printable } from '../../../host/logging/log-line.ts'
import { EVICTION_REASONS } from '../../coordinator/group/model/evictions.ts'
import { truncated } from '../../network/clients/client.ts'
import { check } from '../condition.ts'
import { itsMembers } from '../resources.ts'
import { MAX_LISTED } from './refusals.ts'

export const evictions = check({
  what: 'the members of groups',
  conditions: {
    members_evicted: {
      severity: 'warning',
      section: 'A group falls behind',
      title: 'A group keeps losing members',
      meaning:
        'They have timed out at least three times. Each time the group rebalances, and what they have not ' +
        'committed is processed again.',
      remedy:
        'If a consumer is too slow, lower its `max.poll.records` or raise its `max.poll.interval.ms`. If its ' +
        'heartbeats stop, look for crashes, long pauses and a blocked event loop.',
      unit: 'time',
      hasPlainDetail: true,
      breaks: [itsMembers],
    },
  },
  start: ({ host: { clock }, groups }) =>
    function* () {
      for (const { streak, last } of [...groups.evictions.lasting()].slice(0, MAX_LISTED)) {
        const client = `client ${JSON.stringify(truncated(last.clientId))} at ${last.clientHost.replace(/^\//, '')}`
        yield {
          name: 'members_evicted',
          subject: { type: 'group', id: last.groupId },
          count: streak.count,
          detail: printable(`${client}: ${EVICTION_REASONS[last.reason]}`),
          forMs: clock.monotonic() - streak.sinceMs,
        }
      }
    },
})
