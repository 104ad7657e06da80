// Creates many queues in one project, each with one group, and reports the time, the memory and the file descriptors.
// Before, afterwards and after a restart it times what a test of an application does: create a queue, use it once, and
// delete it.
//
//   node --conditions=milena-source bench/queues/many.ts [--queues N]

import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { cpuSeconds, residentSize } from '../sampler.ts'
import { Service } from './service.ts'

const CONCURRENCY = 8
const ROUNDS = 11
const REPORT_EVERY = 500
const IDLE_MS = 6000

const { values } = parseArgs({ options: { queues: { type: 'string', default: '5000' } } })
const service = await Service.start(['milena.queues.max.per.project=5000'])
const { broker, session } = service
const create = (name: string) => session.call('POST', '/queues', { name, groups: [{ name: 'workers' }] })

async function timeOneUse(): Promise<void> {
  const times: number[][] = []
  for (let round = 0; round < ROUNDS; round++) {
    const marks = [performance.now()]
    const { id, groups } = await create(`once-${round}`)
    marks.push(performance.now())
    await session.call('POST', `/queues/${id}/messages`, { messages: [{ body: round }] })
    const group = `/queues/${id}/groups/${groups[0].id}`
    const [{ handler }] = await session.call('GET', `${group}/messages`)
    await session.call('POST', `${group}/ack`, { message: [{ handler, status: 'success' }] })
    marks.push(performance.now())
    await session.call('DELETE', `/queues/${id}`)
    marks.push(performance.now())
    times.push(marks.slice(1).map((mark, at) => mark - marks[at]!))
  }
  const median = (at: number) =>
    times
      .map((one) => one[at]!)
      .sort((a, b) => a - b)
      [ROUNDS >> 1]!.toFixed(1)
  process.stdout.write(
    `median ms: create ${median(0)}, send, receive and acknowledge ${median(1)}, delete ${median(2)}\n`,
  )
}

function report(what: string, startMs: number): void {
  const { pid } = broker
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  const memory = `${Math.round(residentSize(pid) / 1e6)} MB, ${readdirSync(`/proc/${pid}/fd`).length} descriptors`
  process.stdout.write(`${what}: ${seconds} s, ${cpuSeconds(pid).toFixed(1)} s of CPU since the start, ${memory}\n`)
}

try {
  await timeOneUse()
  const startMs = performance.now()
  // One place of the quota stays free for the timed queue.
  const count = Number(values.queues) - 1
  let next = 0
  const work = async (): Promise<void> => {
    while (next < count) {
      const number = ++next
      await create(`queue-${number}`)
      if (number % REPORT_EVERY === 0 || number === count) report(`${number} queues`, startMs)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  await timeOneUse()
  await sleep(IDLE_MS)
  report('after a pause', startMs)
  await sleep(IDLE_MS)
  report('after another', startMs)
  const restartMs = await service.restart('SIGKILL')
  report('started again after kill -9', performance.now() - restartMs)
  await timeOneUse()
} finally {
  await broker.dispose()
}
