// Changes the voters when a node is removed. A voter with a new disk or a new address needs no step here, because the
// other voters admit it by themselves.

import { addVoter, describeControllers, removeVoter } from '../../client/admin/voter-changes.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { plannedVoters } from '../init/plan.ts'
import type { Job } from './job.ts'

/**
 * Adds the plan's voters first, so that the cluster never has fewer than before. The controller refuses a change that
 * would cost the majority. Voters that the operator has added stay.
 */
export async function handOverVote(job: Job, leavingId: number): Promise<void> {
  const until = (goal: string, attempt: (client: KafkaClient) => Promise<string | null>) =>
    job.until(goal, () => job.withKafka(attempt, leavingId))
  for (const { id } of plannedVoters(job.directory.plan)) await until(`node ${id} votes`, (client) => add(client, id))
  await until(`node ${leavingId} is no voter`, (client) => remove(client, leavingId))
}

/** Like `remove`, it looks at the voters again each time, because an attempt that has failed may have taken effect. */
async function add(client: KafkaClient, id: number): Promise<string | null> {
  const { voters, observers } = await describeControllers(client)
  if (voters.some((voter) => voter.id === id)) return null
  const directoryId = observers.find((observer) => observer.id === id)?.directoryId
  if (!directoryId) return 'it has not connected to the voters'
  await addVoter(client, { id, directoryId, endpoint: { name: voters[0]?.endpoint?.name ?? '', host: '', port: 0 } })
  return null
}

async function remove(client: KafkaClient, id: number): Promise<string | null> {
  const voter = (await describeControllers(client)).voters.find((one) => one.id === id)
  if (voter !== undefined) await removeVoter(client, id, voter.directoryId)
  return null
}
