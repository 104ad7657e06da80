// Schedules that do not send. Nothing else shows them, because their queues simply stay empty.

import { check, topicSubject } from '../condition.ts'
import { itsWrites } from '../resources.ts'

export const schedules = check({
  what: 'the schedules',
  conditions: {
    schedule_stopped: {
      severity: 'warning',
      section: 'A schedule does not send',
      title: 'Schedules cannot send their messages',
      meaning:
        'Their owners may no longer send, or the queues refuse their messages. The jobs of those times do not run.',
      remedy:
        '`milena queues schedules list QUEUE` shows each reason. Take over a schedule that is `denied` by setting it ' +
        'again, as a user who may send. Pause or delete one that is no longer needed.',
      manual: 'reference/queues.md#owners',
      unit: 'schedule',
      // A change of leader delays a message for less.
      afterMs: 20_000,
      isSeenByAll: true,
      needs: [itsWrites],
    },
  },
  start:
    ({ problems }, budget) =>
    async () => {
      const stopped = (await problems.ofService.stoppedSchedules?.(budget)) ?? []
      return stopped.map(({ topic, detail }) => ({
        name: 'schedule_stopped',
        subject: topicSubject(topic),
        count: 1,
        detail,
      }))
    },
})
