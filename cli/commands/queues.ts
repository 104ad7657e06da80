// milena queues: the queues of the REST API, by their names.

import type { Command } from 'commander'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { registerAck } from './queues/ack.ts'
import { registerControl } from './queues/control.ts'
import { registerDeadLetters } from './queues/dead-letters.ts'
import { registerDefinitions } from './queues/definitions.ts'
import { registerGroups } from './queues/groups.ts'
import { registerInspection } from './queues/inspect.ts'
import { registerJobs } from './queues/jobs.ts'
import { registerLimits } from './queues/limits.ts'
import { registerMaintenance } from './queues/maintenance.ts'
import { registerReceive } from './queues/receive.ts'
import { registerSchedules } from './queues/schedules.ts'
import { registerSend } from './queues/send.ts'
import { registerWait } from './queues/wait.ts'

export function register(queues: Command, context: Context): void {
  examples(
    queues,
    'milena queues create orders --max-attempts 1',
    `milena queues send orders '{"order": 1}'`,
    'milena queues receive orders --fail',
    'milena queues dead-letters orders',
    'milena queues redrive orders',
    'milena queues receive orders --ack',
  )
  registerDefinitions(queues, context)
  registerSend(queues, context)
  registerReceive(queues, context)
  registerAck(queues, context)
  registerJobs(queues, context)
  registerWait(queues, context)
  registerControl(queues, context)
  registerLimits(queues, context)
  registerInspection(queues, context)
  registerDeadLetters(queues, context)
  registerMaintenance(queues, context)
  registerGroups(queues, context)
  registerSchedules(queues, context)
}
