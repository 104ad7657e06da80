// Compares a whole resource file with a cluster.

import { planAcls } from './acls.ts'
import type { ResourceFile } from './file.ts'
import { Plan, type Target } from './plan.ts'
import { planQueues } from './queues.ts'
import { planSchedules } from './schedules.ts'
import { planTopics } from './topics.ts'
import { planRestUsers, planScramUsers } from './users.ts'

/** Changes nothing. The caller must heed the plan's mistakes. Rejects with the error of a connection. */
export async function compare(file: ResourceFile, target: Target, { setsPasswords = false } = {}): Promise<Plan> {
  const { topics = [], queues = [], users = [], acls = [] } = file.resources
  const plan = new Plan(file)
  await plan.check(['topics'], () => planTopics(plan, target, topics))
  await plan.check(['queues'], () => planQueues(plan, target, queues))
  await plan.check(['schedules'], () => planSchedules(plan, target, file.resources))
  // ACLs come before credentials, so that a new user is never without the entries that deny.
  await plan.check(['acls'], () => planAcls(plan, target, acls))
  await plan.check(['users'], () => planScramUsers(plan, target, users, setsPasswords))
  await plan.check(['users'], () => planRestUsers(plan, target, users, setsPasswords))
  return plan
}
