// npm run bench -- instances: the time from the request for an instance to its first acknowledged record. It includes
// polling the status, creating a topic over the wire, and KafkaJS's connections.

import { milenaCommand } from '../test/clients/built.ts'
import { createTopic, kafkaOf, PASSWORD, produce } from '../test/clients/instances/kafka.ts'
import { type Api, ROOT, Service } from '../test/clients/instances/service.ts'
import { median } from './statistics.ts'
import { markdown } from './table.ts'

const ROUNDS = 7
const POLL_MS = 10
const FLOOR_MS = 3000
const GOAL_MS = 500

const ORDERS = {
  plaintext: { ssl_enable: false },
  'TLS, SASL and encryption': { access_user: 'root', password: PASSWORD, disk_encrypted_enable: true },
}

export async function instances(): Promise<void> {
  const service = await Service.start({ command: milenaCommand(ROOT) })
  const rows: (string | number)[][] = []
  try {
    for (const [name, order] of Object.entries(ORDERS)) {
      const rounds = []
      for (let round = 0; round < ROUNDS; round++) rounds.push(await measure(service.api, order))
      const times = rounds.map(({ recordMs }) => recordMs)
      const figures = [median(rounds.map(({ runningMs }) => runningMs)), median(times), times[0]!, Math.max(...times)]
      const verdict = median(times) <= GOAL_MS ? 'goal met' : median(times) <= FLOOR_MS ? 'floor met' : 'floor missed'
      rows.push([name, ...figures.map(Math.round), verdict])
    }
  } finally {
    await service.stop()
  }
  const title = `A new instance, ${ROUNDS} rounds; floor ${FLOOR_MS} ms, goal ${GOAL_MS} ms`
  const columns = ['order', 'RUNNING, median ms', 'first record, median ms', 'first round ms', 'slowest ms', 'median']
  process.stdout.write(`${markdown({ title, columns, rows })}\n`)
}

async function measure(api: Api, order: object): Promise<{ runningMs: number; recordMs: number }> {
  const startedAtMs = performance.now()
  const { instance_id: id } = await api.ok('POST', '/instances', { name: 'bench', ...order })
  const instance = await api.status(id, 'RUNNING', POLL_MS)
  const runningMs = performance.now() - startedAtMs
  const ssl = instance.ssl_enable && { ca: await api.ok('GET', `/instances/${id}/certificate`) }
  const sasl = { mechanism: 'plain', username: 'root', password: PASSWORD } as const
  const kafka = kafkaOf(instance, ssl ? { ssl, sasl } : {})
  await createTopic(kafka, 'first')
  await produce(kafka, 'first', ['record'])
  const recordMs = performance.now() - startedAtMs
  await api.remove(id)
  return { runningMs, recordMs }
}
