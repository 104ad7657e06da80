// Brokers that have crashed, and run again.

import { check } from '../condition.ts'

const LOOP_COUNT = 3

const COMMON = { severity: 'warning', section: 'A node has crashed', unit: 'time' } as const

export const crashes = check({
  what: 'the recent crashes',
  conditions: {
    broker_crash_loop: {
      ...COMMON,
      alerts: ['MilenaNodeCrashLoop'],
      title: 'Brokers keep crashing',
      meaning: `They have crashed ${LOOP_COUNT} times or more. They are listed until they have run for an hour.`,
      remedy:
        "Read the end of each run's log. If it has no error, look for the kernel's out-of-memory killer, or a " +
        'liveness probe that gives up too early.',
    },
    broker_crashed: {
      ...COMMON,
      title: 'Brokers have crashed',
      meaning: 'They were killed, have failed or have lost power. They are listed for an hour after their start.',
      remedy:
        "Look for the cause in the broker's last log lines before its restart, and in the machine's log. If you " +
        'have killed the node yourself, use SIGTERM next time.',
    },
  },
  start: ({ events }) =>
    function* () {
      for (const event of events.named('broker_crashed')) {
        yield event.count < LOOP_COUNT ? event : { ...event, name: 'broker_crash_loop' }
      }
    },
})
