// Groups that wait for an open transaction: for its records, or for the offsets that it has added for the group.

import { transactionsOf } from '../../../client/admin/transactions.ts'
import { asClientError, ClientError } from '../../../client/errors.ts'
import { printable } from '../../../host/logging/log-line.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { machinesOf } from '../../metrics/group-positions.ts'
import { truncated } from '../../network/clients/client.ts'
import { check, type Resources } from '../condition.ts'
import { itsOffsets } from '../resources.ts'
import type { ProblemSources } from '../sources.ts'

const HELD_BACK_MS = 60_000
/** A check must end within 3 s, also if a coordinator does not respond. */
const LOOKUP_MS = 1000
const PENDING = 'its offsets are pending'

interface Wait {
  readonly groupId: string
  readonly topic: string
  readonly producerId: bigint
  readonly part: string
  readonly forMs: number
}

/** A consumer that waits for records in one partition still reads the others, so that explains no stall. */
const itsPendingOffsets: Resources = (problem, topology) =>
  problem.part === PENDING ? itsOffsets(problem, topology) : []

export const transactions = check({
  what: 'the open transactions',
  conditions: {
    group_held_back: {
      section: 'A group falls behind',
      alerts: ['MilenaConsumerGroupHeldBack'],
      severity: 'warning',
      title: 'An open transaction holds a group back',
      meaning:
        'Consumers have waited for more than a minute for its records, or for the offsets that it has added for the ' +
        'group. That is normal if its producer commits so rarely.',
      remedy:
        '`milena groups describe GROUP` names it. If its producer has crashed, start one with the same ' +
        "`transactional.id`, or wait for the transaction's timeout. If no coordinator knows the transaction, it " +
        'hangs: run `milena topics abort-transaction TOPIC --partition NUMBER`.',
      unit: 'partition',
      breaks: [itsPendingOffsets],
    },
  },
  start: (sources, budget) => async () => {
    const waits: Wait[] = []
    await budget.forEach(waitsOf(sources), (wait) => {
      if (wait !== null && wait.forMs >= HELD_BACK_MS) waits.push(wait)
    })
    const texts = await describe(sources, [...new Set(waits.map(({ producerId }) => producerId))])
    return waits.map(({ groupId: id, producerId, ...wait }) => {
      const detail = texts.get(producerId) ?? `the transaction of producer ${producerId}`
      return { name: 'group_held_back', subject: { type: 'group', id }, count: 1, detail, ...wait } as const
    })
  },
})

/** Also yields null, so that the caller can pause between groups that wait for nothing. */
function* waitsOf({ host, groups, groupStalls }: ProblemSources): Generator<Wait | null> {
  for (const position of groupStalls.positions()) {
    const { consumergroup: groupId, topic } = position.labels
    const { producerId = -1n } = groupStalls.nextOf(position) ?? {}
    yield { groupId, topic, producerId, part: '', forMs: groupStalls.heldBackForMs(position) }
  }
  for (const machine of machinesOf(groups)) {
    for (const groupId of machine.groups.keys()) {
      yield null
      if (!machine.offsets.hasOpenTransaction(groupId)) continue
      for (const { topic, producerId, value } of machine.offsets.pendingOf(groupId)) {
        yield { groupId, topic, producerId, part: PENDING, forMs: host.clock.now() - Number(value.commitTimestamp) }
      }
    }
  }
}

/** By producer id. A transaction is missing if its coordinator does not tell of it in time. */
async function describe({ host, groupStalls }: ProblemSources, producerIds: bigint[]): Promise<Map<bigint, string>> {
  if (producerIds.length === 0) return new Map()
  const lookup = transactionsOf(groupStalls.client, producerIds).catch(asClientError)
  const found = await within(host.timers, LOOKUP_MS, lookup, [])
  const open = found instanceof ClientError ? [] : found.filter(({ topics }) => topics.length > 0)
  return new Map(
    open.map(({ producerId, transactionalId, transactionStartTimeMs, transactionTimeoutMs }) => {
      const end = new Date(Number(transactionStartTimeMs) + transactionTimeoutMs).toISOString()
      return [producerId, printable(`transaction ${truncated(transactionalId)}, which times out at ${end}`)]
    }),
  )
}
