// The kinds of state that clients have made grow to their limits, with the clients that create most of it.

import { printable } from '../../../host/logging/log-line.ts'
import { stateUses } from '../../metrics/state-families.ts'
import type { StateUse } from '../../network/clients/state-limit.ts'
import { check, nodeSubject } from '../condition.ts'
import { clientText, firstFew } from './refusals.ts'

const NEAR_USAGE = 0.8
const REFUSING_USAGE = 0.5
/** A refusal is listed for this long. */
const REFUSAL_MS = 60_000

const COMMON = {
  section: "Clients fill a broker's memory",
  remedy:
    'Make the named client reuse its producer, transactional id, group or topic, instead of creating one for each ' +
    'request. Then delete the groups or topics that it has left, but none that is still needed: a deleted group ' +
    'loses its offsets. For `deliveries`, let the named group finish or retry its messages sooner. If the load is ' +
    'intended, give the broker a larger heap. For `deduplication`, send larger requests to the named queue, shorten ' +
    'its `deduplication_window`, or raise `milena.queues.max.deduplication.ids`.',
  manual: 'reference/limits.md#state-of-clients',
} as const

export const clientState = check({
  what: 'the state of clients',
  conditions: {
    client_state_refused: {
      ...COMMON,
      severity: 'critical',
      title: 'New clients are refused for lack of memory',
      meaning: 'One kind of state has reached its limit on a broker. Clients that the broker knows keep working.',
    },
    client_state_high: {
      ...COMMON,
      severity: 'warning',
      title: 'The state of clients nears its limit',
      meaning: 'One kind of state takes over 80 % of its limit on a broker. At the limit, new clients may be refused.',
    },
  },
  start(sources) {
    const lastRefusals = new Map<string, { readonly count: number; readonly atMs: number }>()
    return function* () {
      const nowMs = sources.host.clock.monotonic()
      for (const use of stateUses(sources)) {
        const { kind, usage, refusalCount: count } = use
        if (count > (lastRefusals.get(kind)?.count ?? 0)) lastRefusals.set(kind, { count, atMs: nowMs })
        const isRefusing = nowMs - (lastRefusals.get(kind)?.atMs ?? Number.NEGATIVE_INFINITY) < REFUSAL_MS
        // A large request is refused before the limit is reached.
        if (usage < (isRefusing ? REFUSING_USAGE : NEAR_USAGE)) continue
        const name = isRefusing ? 'client_state_refused' : 'client_state_high'
        yield { name, subject: nodeSubject(sources.nodeId), part: kind, detail: printable(describe(use)) }
      }
    }
  },
})

function describe(use: StateUse): string {
  const texts = [`${Math.round(use.usage * 100)} % of the limit`]
  const largest = use.largest()
  if (largest !== null) texts.push(`most in ${largest}`)
  const clients = use.creators?.leading() ?? []
  if (clients.length > 0) texts.push(`lately created by ${firstFew(clients, clientText)}`)
  return texts.join(', ')
}
