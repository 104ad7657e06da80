// A NORMAL, fair or FIFO queue over REST (../queues/workload.ts). Each call goes to a random node, whatever its state.

import { strict as assert } from 'node:assert'
import { LONE_START } from '../../../broker/config/confirmation.ts'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import type { HttpResponse } from '../../../host/http.ts'
import { NetworkError } from '../../../host/network.ts'
import { SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import '../../service/preload.ts'
import { LOGIN, serviceProperties } from '../../clients/dms/session.ts'
import { sendOnce } from '../../harness/send-once.ts'
import { signedHeaders } from '../../service/api/sqs/sqs-client.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { LimitedJobs } from '../queues/limits.ts'
import { PriorityBacklog } from '../queues/priorities.ts'
import { ScheduledJobs } from '../queues/schedules.ts'
import { QueueWorkload } from '../queues/workload.ts'
import { FREQUENT_SNAPSHOTS } from './share.ts'
import type { Stage, StartWorkload, Workload } from './workload.ts'

const PORT = 9292
const CALL_TIMEOUT_MS = 5000
/** A message may use up several locks of 15 to 60 s, and so may the messages before it. */
const DRAIN_LIMIT_MS = 300_000

export const startQueue: StartWorkload = Object.assign(start, {
  properties: {
    ...replicationDefaults(3),
    ...FREQUENT_SNAPSHOTS,
    ...Object.fromEntries(serviceProperties(`0.0.0.0:${PORT}`).map((setting) => setting.split('='))),
    // At the default cost, the logins take more CPU time than the rest of a run.
    'milena.service.password.cost': '1',
  },
})

async function start({ cluster, pace }: Stage): Promise<Workload> {
  const { simulation } = cluster
  const random = simulation.random.fork()
  const { token, call, callAt } = await logIn(cluster, () => random.pick(cluster.nodeIds))
  const created = send(cluster, 1, 'POST', '/v3.0/OS-CREDENTIAL/credentials', token, { credential: {} })
  const key = parse((await cluster.runUntilSettled(created))!).credential
  const pause = () => new Promise<void>((resolve) => pace.later(resolve))
  const queue = new QueueWorkload({
    call,
    pause,
    now: () => simulation.nowMs,
    random,
    mode: random.pick(['NORMAL', 'NORMAL', 'FIFO', 'FIFO']),
    maxDelayMs: random.pick([0, 3000]),
    dropChance: 0.02,
    jobs: {
      keys: random.pick([[undefined], ['a', 'b'], ['a', 'b', 'c', 'd', undefined]]),
      hasDeadLetterQueue: random.chance(0.3),
      isFair: random.chance(0.6),
      hasPriorities: random.chance(0.5),
      hasLongJobs: random.chance(0.5),
      limits: random.pick([
        undefined,
        undefined,
        undefined,
        { concurrency: 8 },
        { key_rate: '30/2s', key_concurrency: 4 },
      ]),
      async callSqs(name, input) {
        const id = random.pick(cluster.nodeIds)
        const nowMs = cluster.clientHost.clock.now()
        const headers = signedHeaders(key, `node${id}:${PORT}`, name, JSON.stringify(input), nowMs, {})
        const response = await send(cluster, id, 'POST', '/', headers, input)
        return response && { status: response.status, body: parse(response) }
      },
    },
  })
  await cluster.runUntilSettled(queue.start())
  const scheduled = new ScheduledJobs({ call, random, pause })
  await cluster.runUntilSettled(scheduled.start())
  cluster.watch(scheduled.watch())
  const callOneNode = callAt(() => cluster.nodeIds.find((id) => cluster.stateOf(id) === 'running')!)
  const leaderEpochs = (topic: string) => epochsOf(cluster, [topic, SHARE_TOPIC])
  const backlog = random.chance(0.5) ? new PriorityBacklog({ call, random, pause, callOneNode, leaderEpochs }) : null
  if (backlog !== null) {
    await cluster.runUntilSettled(backlog.start())
    cluster.watch(backlog.watch())
  }
  const limited = random.chance(0.5) ? new LimitedJobs({ call, random, pause, now: () => simulation.nowMs }) : null
  if (limited !== null) {
    await cluster.runUntilSettled(limited.start())
    cluster.watch(limited.watch())
  }
  const check = () => assert.deepEqual(queue.history.faults, [], 'the queue keeps its promises')
  return {
    eventsPerOperation: 400,
    check,
    // An inlet deletes what it has released. The clients notice if it has lost anything else.
    keptOffset: (topic) => (topic.endsWith(inletName('')) ? Number.POSITIVE_INFINITY : 0),
    async drain() {
      let isDrained = false
      cluster.watch(
        Promise.all([queue.drain(), scheduled.drain(), backlog?.drain(), limited?.drain()]).then(
          () => (isDrained = true),
        ),
      )
      await cluster
        .runUntil(() => isDrained, DRAIN_LIMIT_MS)
        .catch((cause: Error) => {
          const open = `the scheduled jobs or the messages [${queue.history.open}]`
          throw new Error(`${open} have not ended: ${cause.message}`, { cause })
        })
    },
    verify() {
      check()
      return {
        ...queue.history.counts,
        scheduled: scheduled.verify(),
        prioritized: backlog?.verify() ?? 0,
        limited: limited?.verify() ?? 0,
      }
    },
  }
}

/** Null if a node does not respond. */
async function epochsOf(cluster: FaultyCluster, names: readonly string[]): Promise<string | null> {
  const request = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
  const runningIds = cluster.nodeIds.filter((id) => cluster.stateOf(id) === 'running')
  const views = await Promise.all(runningIds.map((id) => sendOnce(cluster, id, 'Metadata', 9, request)))
  if (views.includes(null)) return null
  const partitions = views.flatMap((view) => view!.topics).flatMap((topic) => topic.partitions)
  return partitions.map(({ leaderEpoch }) => leaderEpoch).join()
}

/** Logs the administrator in. Each `call` goes to the node that `pickNode` names. */
export async function logIn(cluster: FaultyCluster, pickNode: () => number) {
  let login: HttpResponse | null = null
  for (let attempt = 0; login?.status !== 201; attempt++) {
    assert.ok(attempt < 20, `the administrator logs in: ${login?.status}`)
    await cluster.simulation.run(200)
    login = await cluster.runUntilSettled(send(cluster, 1, 'POST', '/v3/auth/tokens', {}, LOGIN))
  }
  const token = { 'X-Auth-Token': login.headers['X-Subject-Token']! }
  const projectId = parse(login).token.project.id
  const callAt = (pickId: () => number) => async (method: string, path: string, body?: unknown) => {
    const isNewRoute = method === 'PATCH' || /\/(schedules|pause|resume|cancel|jobs|limits)/.test(path)
    const base = `/${isNewRoute ? 'v2' : 'v1.0'}/${projectId}`
    const response = await send(cluster, pickId(), method, base + path, token, body)
    return response && { status: response.status, body: parse(response) }
  }
  return { token, call: callAt(pickNode), callAt }
}

/** Resolves to null if the node refuses the connection or all clients, or does not respond in time. */
function send(cluster: FaultyCluster, id: number, method: string, target: string, headers: object, body: unknown) {
  const { host, http } = cluster.node(id)
  const closing = new AbortController()
  const request = {
    method,
    target,
    headers: { host: `node${id}:${PORT}`, ...headers },
    body: Buffer.from(JSON.stringify(body) ?? ''),
    signal: closing.signal,
  }
  return new Promise<HttpResponse | null>((resolve, reject) => {
    if (cluster.stateOf(id) === 'down') return resolve(null)
    const timeout = cluster.clientHost.timers.after(CALL_TIMEOUT_MS, () => {
      host.timers.after(0, () => closing.abort())
      resolve(null)
    })
    // The node's timers carry both directions, so that a paused or killed process neither reads nor responds.
    const respond = (response: HttpResponse | null) =>
      host.timers.after(1, () => {
        timeout.cancel()
        // A node that has started alone refuses every call in plain text, and not in the format of its API.
        resolve(response !== null && Buffer.concat(response.body).includes(LONE_START) ? null : response)
      })
    const onError = (error: unknown) => (error instanceof NetworkError ? respond(null) : reject(error))
    host.timers.after(1, () => void http.call(PORT, request).then(respond, onError))
  })
}

const parse = ({ body }: HttpResponse) => JSON.parse(Buffer.concat(body).toString() || '{}')
