// The task that does one kind of work for one instance.

import type { Host } from '../../../host/host.ts'
import { type Step, Task } from '../../../host/scheduling/task.ts'

const RETRY = { firstMs: 100, maxMs: 5000 }
/** An election explains shorter failures. */
const LOG_FROM_MS = 2000

export function instanceWorker(host: Host, instanceId: string, step: Step): Task {
  const log = (error: unknown) =>
    host.logger.error('instances: a step has failed; retrying', { instance: instanceId, error })
  const job = { name: 'managing the instance', instanceId }
  return new Task(host, step, { job, retry: RETRY, logFromMs: LOG_FROM_MS, log })
}
