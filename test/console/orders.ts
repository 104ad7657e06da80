// A topic of made-up orders in Avro, for the flows and the README's picture.

import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { frame } from '../../schemas/framing.ts'
import { parseSchema } from '../../schemas/parse.ts'
import type { TestBroker } from './broker.ts'

const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
})

const SCHEMA = JSON.stringify(
  record('shop.Order', {
    id: 'long',
    status: { type: 'enum', name: 'Status', symbols: ['PLACED', 'PAID', 'SHIPPED'] },
    customer: record('Customer', { name: 'string', country: 'string' }),
    items: { type: 'array', items: record('Item', { sku: 'string', quantity: 'int' }) },
    total: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
    placedAt: { type: 'long', logicalType: 'timestamp-millis' },
  }),
)
const CUSTOMERS = [
  { name: 'Ada Lovelace', country: 'GB' },
  { name: 'Grace Hopper', country: 'US' },
  { name: 'Konrad Zuse', country: 'DE' },
  { name: 'Emmy Noether', country: 'DE' },
  { name: 'Edsger Dijkstra', country: 'NL' },
  { name: 'Radia Perlman', country: 'US' },
  { name: 'Niklaus Wirth', country: 'CH' },
]

export async function createOrders({ kafka, rest }: TestBroker, topic: string, count: number): Promise<void> {
  await createTopic(kafka, { name: topic, partitions: 3 })
  const { id } = await rest('POST', `/milena/v1/registry/subjects/${topic}-value/versions`, { schema: SCHEMA })
  const schema = await parseSchema({ type: 'AVRO', text: SCHEMA })
  const nowMs = Date.now()
  const orders = Array.from({ length: count }, (_, index) => {
    const timeMs = nowMs - (count - index) * 1370 + ((index * 613) % 900)
    const order = {
      id: 48_210 + index,
      status: ['PLACED', 'PAID', 'PLACED', 'SHIPPED', 'PAID'][index % 5],
      customer: CUSTOMERS[index % CUSTOMERS.length],
      items: [{ sku: `LAMP-${100 + ((index * 37) % 800)}`, quantity: 1 + (index % 3) }],
      total: (19.9 + ((index * 7919) % 20_000) / 100).toFixed(2),
      placedAt: new Date(timeMs).toISOString(),
    }
    const value = frame(id, schema.encode(JSON.stringify(order)))
    return { key: Buffer.from(`order-${order.id}`), value, timestamp: BigInt(timeMs) }
  })
  await produceRecords(kafka, topic, orders)
}
