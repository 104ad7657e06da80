// milena/jobs: sends jobs to a queue and runs them, over the REST API. It imports only Node's own modules.
//
//   new Worker('mail', async (job) => deliver(job.body), { concurrency: 10 })
//   await new Queue('mail').send({ to: 'ada@example.com' })

export type { ConnectionOptions } from './connection.ts'
export type { JobCounts } from './counts.ts'
export type { DeadLetter } from './dead-letters.ts'
export { PauseGroup, PostponeJob, RejectJob, ServiceError } from './errors.ts'
export type { Json } from './json.ts'
export type { Limits } from './limits.ts'
export type { Job } from './lock.ts'
export type { Priority } from './options.ts'
export {
  type GroupOptions,
  type JobState,
  Queue,
  type QueueOptions,
  type QueueSettings,
  type SendOptions,
} from './queue.ts'
export type { Schedule, ScheduleOptions } from './schedules.ts'
export { JobError, type WaitOptions } from './wait.ts'
export { Worker, type WorkerOptions } from './worker.ts'
