// The case `cancelled`: the time of a receive while 100,000 cancelled messages are scattered over the backlog behind
// it, as a ratio to that in a queue without any. The two queues take turns, so that they meet the same load.

import { type Figures, median } from '../statistics.ts'
import { httpRequest } from './http-connection.ts'
import type { Queue, Service } from './service.ts'

const CANCELLED_COUNT = 100_000
const RECEIVES = 1000
const IDS_PER_CALL = 500
const messages = Array.from({ length: 10 }, () => ({ body: 'x'.repeat(100) }))

export async function cancelled(service: Service, scale: number): Promise<Figures> {
  const queues = [await service.createQueue('plain'), await service.createQueue('cancelled')]
  const ids: string[][] = []
  for (const queue of queues) {
    await fill(service, queue, 2 * RECEIVES * messages.length)
    ids.push(await fill(service, queue, 2 * CANCELLED_COUNT * scale))
  }
  const { projectId, token } = service.session
  const connection = await service.connect()
  const startedAt = performance.now()
  for (const left = ids[1]!.filter((_, at) => at % 2 === 0); left.length > 0;) {
    const target = `/v2/${projectId}${queues[1]!.path}/messages/cancel`
    const response = await connection.send(httpRequest('POST', target, token, { ids: left.splice(0, IDS_PER_CALL) }))
    if (/too_late|not_found/.test(response)) throw new Error(`not all are cancelled: ${response}`)
  }
  const rate = (CANCELLED_COUNT * scale * 1000) / (performance.now() - startedAt)
  const ratio = async (): Promise<number> => {
    const times: number[][] = [[], []]
    for (let turn = 0; turn < 2 * RECEIVES; turn++) {
      const { groupPath } = queues[turn % 2]!
      const askedAt = performance.now()
      const response = await connection.send(service.request('GET', `${groupPath}/messages?time_wait=1`))
      times[turn % 2]!.push(performance.now() - askedAt)
      const message = JSON.parse(response).map(({ handler }: { handler: string }) => ({ handler, status: 'success' }))
      await connection.send(service.request('POST', `${groupPath}/ack`, { message }))
    }
    return median(times[1]!) / median(times[0]!)
  }
  // The second round reaches the cancelled messages, and in the third they are every other one.
  const [before, , among] = [await ratio(), await ratio(), await ratio()]
  connection.close()
  return { 'cancellations/s': rate, 'receive before them ÷ none': before, 'receive among them ÷ none': among }
}

async function fill(service: Service, { path }: Queue, count: number): Promise<string[]> {
  const request = service.request('POST', `${path}/messages`, { messages, return_id: true })
  const ids: string[] = []
  await service.inParallel(32, count / messages.length, async (connection) => {
    for (const { id } of JSON.parse(await connection.send(request)).messages) ids.push(id)
  })
  return ids
}
