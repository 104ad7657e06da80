// An embedded broker with its queues and workers, and proxies that stand for nodes which misbehave.

import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { Broker } from 'milena'
import { Queue, Worker } from 'milena/jobs'

export async function startSetting(root) {
  const broker = await Broker.start({ jobs: true })
  root.teardown(() => broker.stop())
  const connection = broker.jobsConnection
  let queueCount = 0

  /** `path` follows /queues. */
  async function rest(path, body, method = body ? 'POST' : 'GET') {
    const headers = { authorization: `Bearer ${connection.accessKey}:${connection.secretKey}` }
    const url = `${connection.urls}/v2/default/queues${path}`
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(await response.text())
    return response.json()
  }

  async function newQueue(definition = { max_attempts: 3 }) {
    const name = `q${++queueCount}`
    await rest('', { name, groups: [{ name: 'default' }], ...definition })
    return new Queue(name, { connection })
  }

  /** The worker's events are collected in arrays. */
  function newWorker(t, queue, work, options = {}) {
    const worker = new Worker(queue.name, work, { ...options, connection: { ...connection, ...options.connection } })
    const events = { completed: [], failed: [], errors: [] }
    worker.on('completed', (job) => events.completed.push(job.body))
    worker.on('failed', (job) => events.failed.push(job.body))
    worker.on('error', (error) => events.errors.push(error.message))
    t.teardown(() => worker.close({ waitMs: 0 }))
    return { worker, ...events }
  }

  /** `decide` returns what to do with a request: 'pass', 'lose the response', 'hang', or [status, body]. */
  async function newProxy(decide) {
    const server = createServer(async (incoming, response) => {
      const { url, method, headers } = incoming
      const body = await text(incoming)
      const action = await decide({ url, body })
      if (action === 'hang') return
      if (Array.isArray(action)) return void response.writeHead(action[0]).end(action[1])
      const outgoing = request(connection.urls + url, { method, headers }, (answer) => {
        if (action === 'pass') answer.pipe(response.writeHead(answer.statusCode, answer.headers))
        else response.destroy()
      })
      response.on('close', () => response.writableFinished || outgoing.destroy())
      outgoing.on('error', () => response.destroy()).end(body)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    root.teardown(() => server.close().closeAllConnections())
    return `http://127.0.0.1:${server.address().port}`
  }

  const storedCount = async (queue) => (await rest(`/${queue.name}`)).produced_messages
  return { connection, rest, newQueue, newWorker, newProxy, storedCount }
}
