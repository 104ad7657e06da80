// A node's clock, CPU, memory and connections.

import { check, nodeSubject } from '../condition.ts'
import { holdersText } from '../holders.ts'
import { anyMachine, itsDiskSpeed } from '../resources.ts'
import { trend } from '../trend.ts'

const MINUTE_MS = 60_000
const MAX_BUSY_SHARE = 0.8
const MAX_MEMORY_SHARE = 0.9

const CLOCK = { severity: 'warning', section: 'A clock is wrong', alerts: ['MilenaClockWrong'] } as const
const OVERLOAD = { severity: 'warning', section: 'A node is overloaded' } as const

const mebibytes = (size: number): string => `${(size / 1024 ** 2).toFixed(1)} MiB`

export const machine = check({
  what: 'the clock and the load',
  conditions: {
    clock_wrong: {
      ...CLOCK,
      title: 'Clocks are wrong',
      meaning: "These nodes use the others' time meanwhile.",
      remedy: 'Repair NTP on those machines. No restart is needed.',
      manual: 'guides/cluster.md#clocks',
      hasPlainDetail: true,
    },
    clock_unconfirmed: {
      ...CLOCK,
      title: 'No other node confirms a clock',
      meaning: 'Delayed messages and expiry are late.',
      remedy: 'Start another node, or check the clock and run `milena cluster confirm-clock ID`.',
      needs: [anyMachine],
    },
    thread_saturated: {
      ...OVERLOAD,
      alerts: ['MilenaMainThreadSaturated'],
      title: 'Brokers are short of CPU',
      meaning: `Their main thread is busy more than ${100 * MAX_BUSY_SHARE} % of the time, so requests queue.`,
      remedy:
        'If one leads more than its share, run `milena cluster rebalance`. Otherwise let producers send larger ' +
        'batches (`linger.ms`), use more cores, or add nodes and rebalance.',
      manual: 'guides/monitor.md#why-is-it-slow',
      afterMs: 15 * MINUTE_MS,
    },
    memory_exhausted: {
      ...OVERLOAD,
      alerts: ['MilenaMemoryBudgetExhausted'],
      title: 'Brokers pause clients for lack of memory',
      meaning:
        'For `requests`, the disk or the followers are too slow, or the named client sends too slowly. For ' +
        '`answers`, the named client reads too slowly.',
      remedy:
        'Correct the named client, or give it a quota with `milena quotas`. Raise the limits only if the machine ' +
        'has memory to spare.',
      manual: 'reference/limits.md',
      afterMs: 10 * MINUTE_MS,
      needs: [itsDiskSpeed],
    },
    connections_exhausted: {
      ...OVERLOAD,
      severity: 'critical',
      title: 'Brokers have too many connections',
      meaning: 'They have reached `max.connections`, which follows the heap unless it is set, and refuse new clients.',
      remedy:
        'If the named client leaks connections, restart it, and limit its address with `max.connections.per.ip`. ' +
        'If the connections are intended, raise `max.connections` or give the broker a larger heap.',
      manual: 'reference/limits.md#connections',
      hasPlainDetail: true,
    },
  },
  start(sources) {
    const { host, nodeId, clockWatch, clusterClock, budgets, servers } = sources
    const subject = nodeSubject(nodeId)
    const busyShare = trend(host.clock, 5 * MINUTE_MS)
    return function* () {
      if (clusterClock.lagMs > 0) yield { name: 'clock_unconfirmed', subject }
      else if (clockWatch.isAlarmed) {
        const seconds = Math.round(clockWatch.offsetMs / 1000)
        const detail = seconds === 0 ? '' : `${Math.abs(seconds)} s ${seconds < 0 ? 'behind' : 'ahead'}`
        yield { name: 'clock_wrong', subject, detail }
      }
      if (busyShare(host.usage?.().busySeconds ?? 0) > MAX_BUSY_SHARE) yield { name: 'thread_saturated', subject }
      for (const [part, { used, limit }] of budgets) {
        if (used <= MAX_MEMORY_SHARE * limit) continue
        const field = part === 'requests' ? 'requestsSize' : 'responsesSize'
        const detail = holdersText(sources, (connection) => connection[field], mebibytes)
        yield { name: 'memory_exhausted', subject, part, detail }
      }
      if (servers.some(({ fullAtMs }) => host.clock.monotonic() - fullAtMs < MINUTE_MS)) {
        yield { name: 'connections_exhausted', subject, detail: holdersText(sources) }
      }
    }
  },
})
