// Queues over REST, with delays, de-duplication, retries and dead letters: one that lasts for the whole run, and others
// that come and go with their projects and users.

import assert from 'node:assert/strict'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { sameLines } from '../../clients/harness.ts'
import { eventually, retried } from '../../harness/until.ts'
import { RestUser } from '../rest.ts'
import { numbered, type Workload } from '../workload.ts'

const MESSAGE_COUNT = 5
const SETTINGS = { retention_seconds: 60, deduplication_window: 30, ack_wait: 60, time_wait: 1 }
const RETRIES = { redrive_policy: 'enable', max_attempts: 2 }

interface Queue {
  readonly id: string
  readonly path: string
  readonly groupPath: string
}

async function createQueue(user: RestUser, definition: object): Promise<Queue> {
  const queues = `/v2/${user.projectId}/queues`
  const { id } = await user.call('POST', queues, { ...SETTINGS, ...definition })
  const { groups } = await user.call('POST', `${queues}/${id}/groups`, { groups: [{ name: 'workers' }] })
  return { id, path: `${queues}/${id}`, groupPath: `${queues}/${id}/groups/${groups[0].id}` }
}

/** Resolves to the bodies of `count` deliveries. Those of the message `poison` fail. */
async function receive(user: RestUser, from: string, ackPath: string, count: number, poison?: string) {
  const bodies: string[] = []
  while (bodies.length < count) {
    for (const { message, handler } of await user.call('GET', `${from}?max_msgs=10`)) {
      bodies.push(message.body)
      const status = message.body === poison ? 'fail' : 'success'
      const { success } = await user.call('POST', ackPath, { message: [{ handler, status }] })
      assert.equal(success, status === 'success' ? 1 : 0)
    }
  }
  return bodies
}

/** Sends each message twice. It must arrive once, but one of them fails twice and must arrive at `deadLetters`. */
async function exchange(
  user: RestUser,
  random: SeededRandom,
  queue: Queue,
  name: string,
  deadLetters: [string, string],
) {
  const bodies = numbered(name, MESSAGE_COUNT)
  const messages = bodies.map((body) => ({
    body,
    key: body,
    deduplication_id: body,
    delay_time: random.pick([0, 500]),
  }))
  for (let copy = 0; copy < 2; copy++) {
    await eventually(`${name} is stored`, async () => {
      const sent = await user.call('POST', `${queue.path}/messages`, { messages })
      return sent.messages.every(({ state }) => state === 0)
    })
  }
  const poison = random.pick(bodies)
  const { groupPath } = queue
  sameLines(await receive(user, `${groupPath}/messages`, `${groupPath}/ack`, MESSAGE_COUNT + 1, poison), [
    ...bodies,
    poison,
  ])
  sameLines(await receive(user, ...deadLetters, 1), [poison])
}

export const lastingQueue: Workload = {
  name: 'a lasting queue',
  periodMs: 6000,
  async start(cluster, random) {
    const admin = await RestUser.logIn(cluster, random)
    const letters = await createQueue(admin, { name: 'letters' })
    const queue = await createQueue(admin, { name: 'jobs', ...RETRIES, dead_letter_queue_id: letters.id })
    return (number) =>
      exchange(admin, random, queue, `job-${number}`, [`${letters.groupPath}/messages`, `${letters.groupPath}/ack`])
  },
}

export const passingQueues: Workload = {
  name: 'queues, projects and REST users',
  periodMs: 18_000,
  async start(cluster, random) {
    const admin = await RestUser.logIn(cluster, random)
    return async (number) => {
      const name = `tenant-${number}`
      const { project } = await admin.call('POST', '/v3/projects', { project: { name } })
      const { password } = cluster.asAdmin.credentials
      const { user } = await admin.call('POST', '/v3/users', { user: { name, password } })
      await admin.call('PUT', `/v3/projects/${project.id}/users/${user.id}/roles/full`)
      await admin.call('POST', '/v3.0/OS-CREDENTIAL/credentials', { credential: { user_id: user.id } })

      const tenant = await RestUser.logIn(cluster, random, name, name)
      const queue = await createQueue(tenant, { name, queue_mode: random.pick(['NORMAL', 'FIFO']), ...RETRIES })
      const deadLetters = `${queue.groupPath}/deadletters`
      await exchange(tenant, random, queue, name, [deadLetters, `${deadLetters}/ack`])
      await tenant.call('DELETE', queue.path)
      await tenant.logOut()

      await admin.call('DELETE', `/v3/users/${user.id}`)
      await retried(() => admin.call('DELETE', `/v3/projects/${project.id}`))
    }
  },
}
