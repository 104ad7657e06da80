import t from 'tap'
import { History, MAX_SERIES, MAX_SERIES_PER_PROJECT, SLOT_COUNT } from '../../service/monitoring/history.ts'
import { TrafficMeter } from '../../service/monitoring/traffic.ts'

const MINUTE_MS = 60_000
const OWNER = { id: 'instance', projectId: 'project' }
const SERIES = { metric: 'instance_bytes_in_rate', labels: ['instance'] } as const

const pointsOf = (history: History, slot: number) =>
  history.read(OWNER.projectId, SERIES.metric, SERIES.labels, slot).map(({ slot, value }) => `${slot}: ${value}`)

t.test('brokers add up, a late rate fills its periods, and gaps and expired values are absent', async (t) => {
  const history = new History()
  history.add(OWNER, 1000, { ...SERIES, value: 1 })
  history.add(OWNER, 1001, { ...SERIES, value: 2 })
  history.add(OWNER, 1001, { ...SERIES, value: 10, periodCount: 2 })
  history.add(OWNER, 1003, { ...SERIES, value: 0 })
  t.strictSame(pointsOf(history, 1003), ['1000: 11', '1001: 12', '1003: 0'])
  history.add(OWNER, 1001 + SLOT_COUNT, { ...SERIES, value: 5 })
  t.strictSame(pointsOf(history, 1001 + SLOT_COUNT), ['1003: 0', `${1001 + SLOT_COUNT}: 5`])
  t.strictSame(history.read('other', SERIES.metric, SERIES.labels, 1003), [])
  history.retain(new Set([OWNER.id]), 1001 + 2 * SLOT_COUNT)
  t.strictSame(history.list(OWNER.projectId), [])
})

t.test('series are limited, topics leave room for instances, and a deletion frees room', async (t) => {
  const history = new History()
  const fill = (id: string, metric: 'topic_messages' | 'current_topics') => {
    const add = (index: number) => history.add({ id, projectId: id }, 1, { metric, labels: [`${index}`], value: 1 })
    return Array.from({ length: MAX_SERIES_PER_PROJECT + 1 }, (_, index) => add(index)).filter(Boolean).length
  }
  t.strictSame([fill('a', 'topic_messages'), fill('a', 'current_topics')], [4000, 1000])
  const others = ['b', 'c', 'd', 'e'].map((id) => fill(id, 'current_topics'))
  t.strictSame(others, [5000, 5000, MAX_SERIES - 15_000, 0])
  history.retain(new Set(['b', 'c', 'd']), 1)
  t.equal(fill('e', 'current_topics'), 5000)
})

t.test('traffic counts from the previous report, or from the start of a new process', async (t) => {
  const meter = new TrafficMeter(MINUTE_MS)
  const advance = (slot: number, startMinute: number, bytesIn: number) => {
    const topics = [{ name: 'orders', recordsIn: 0, bytesIn, bytesOut: 0 }]
    const traffic = meter.advance(0, slot, { startedAtMs: startMinute * MINUTE_MS, topics, groups: [] })
    return traffic && [traffic.topics.get('orders')?.bytesIn, traffic.periodCount]
  }
  t.equal(advance(100, 1, 500), null, 'an old process has no recent base')
  t.strictSame(advance(101, 1, 530), [30, 1])
  t.strictSame(advance(104, 1, 590), [60, 3])
  t.strictSame(advance(105, 104.5, 700), [700, 1], 'a restart')
  t.strictSame(advance(106, 104.5, 20), [0, 1], 'a replaced topic')
  t.equal(advance(120, 104.5, 900), null, 'a long outage')
})
