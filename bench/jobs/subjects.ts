// The three ways to run a case. Milena's need the variables of `milena jobs-env`. An error ends the process.

import { createRequire } from 'node:module'
import { Queue, Worker } from 'milena/jobs'
import { HttpConnection } from '../queues/http-connection.ts'
import type { Case, Subject } from './case.ts'

export const NAME = `jobs-${process.pid}`
const GROUP = `/${NAME}/groups/default`
/** The receives and acknowledgements that a REST worker has in progress. */
const REST_LOOPS = 2

const idle: HttpConnection[] = []

/** Calls a route below `/queues`, on a connection that has no other request. */
async function rest(method: string, path: string, body?: object) {
  const { MILENA_SERVICE, MILENA_ACCESS_KEY, MILENA_SECRET_KEY } = process.env
  const connection = idle.pop() ?? (await HttpConnection.open(new URL(MILENA_SERVICE!).host))
  const text = body === undefined ? '' : JSON.stringify(body)
  const head = [
    `${method} /v2/default/queues${path} HTTP/1.1`,
    'Host: 127.0.0.1',
    `Authorization: Basic ${btoa(`${MILENA_ACCESS_KEY}:${MILENA_SECRET_KEY}`)}`,
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(text)}`,
  ]
  const response = await connection.send(Buffer.from(`${head.join('\r\n')}\r\n\r\n${text}`))
  idle.push(connection)
  return JSON.parse(response || 'null')
}

async function create({ queue, group, limits }: Case): Promise<void> {
  await rest('POST', '', { name: NAME, defaults: 'rest', ...queue, groups: [{ name: 'default', ...group }] })
  if (limits !== undefined) await rest('PUT', `${GROUP}/limits`, limits)
}

/** A worker's errors are expected from then on. */
let isRemoved = false

function remove() {
  isRemoved = true
  return rest('DELETE', `/${NAME}`)
}

function onError(error: unknown): void {
  if (!isRemoved) throw error
}

export async function throughLibrary(of: Case): Promise<Subject> {
  await create(of)
  const queue = new Queue(NAME)
  return {
    send: (body, at) => queue.send(body, of.sendOptions?.(at)),
    work: (concurrency, onDone) =>
      new Worker(NAME, async () => of.result, { concurrency })
        .on('completed', ({ id }) => onDone(id))
        .on('error', onError),
    call: async (body) => queue.wait(await queue.send(body)),
    remove,
  }
}

export async function throughRest(of: Case): Promise<Subject> {
  await create(of)
  const send: Subject['send'] = async (body, at) => {
    const request = { return_id: true, messages: [{ body, ...of.sendFields?.(at) }] }
    return (await rest('POST', `/${NAME}/messages`, request)).messages[0].id
  }
  const loop = async (count: number, onDone: (id: string) => void) => {
    for (;;) {
      const jobs: { handler: string; message_id: string }[] = await rest('GET', `${GROUP}/messages?max_msgs=${count}`)
      if (jobs.length === 0) continue
      const message = jobs.map(({ handler }) => ({ handler, status: 'success', result: of.result }))
      const { fail } = await rest('POST', `${GROUP}/ack`, { independent: true, message })
      if (fail > 0) throw new Error(`${fail} acknowledgements are not confirmed`)
      for (const job of jobs) onDone(job.message_id)
    }
  }
  return {
    send,
    work: (concurrency, onDone) => {
      for (let count = 0; count < Math.min(concurrency, REST_LOOPS); count++) loop(concurrency, onDone).catch(onError)
    },
    call: async (body) => (await rest('GET', `${GROUP}/jobs/${await send(body, 0)}/wait`)).result,
    remove,
  }
}

/** A job is kept only if it has a result, which BullMQ stores with it. */
export function throughBullmq({ result, bullmq }: Case, modules: string, port: number): Subject {
  const peer = createRequire(`${modules}/`)('bullmq')
  const connection = { host: '127.0.0.1', port }
  const queue = new peer.Queue(NAME, { connection, defaultJobOptions: { removeOnComplete: result === undefined } })
  let events: unknown
  return {
    send: async (body, at) => (await queue.add('job', body, bullmq?.jobOptions?.(at))).id,
    work: (concurrency, onDone) =>
      new peer.Worker(NAME, async () => result, { connection, concurrency, ...bullmq?.workerOptions })
        .on('completed', ({ id }: { id: string }) => onDone(id))
        .on('error', onError),
    call: async (body) => {
      events ??= new peer.QueueEvents(NAME, { connection, lastEventId: '0' })
      return (await queue.add('job', body)).waitUntilFinished(events)
    },
    remove: () => queue.obliterate({ force: true }),
  }
}
