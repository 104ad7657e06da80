import t from 'tap'
import { heapFullReason } from '../../../host/broker-process.ts'
import { MAX_SLOWDOWN } from '../../../host/scheduling/slowdown.ts'
import { Vitals } from '../../../service/instances/runtime/vitals.ts'
import { FakeService } from './fake-brokers.ts'

const MEBIBYTE = 1024 * 1024
const RUNNING = ['RUNNING', undefined]
const error = (problem: string) => ['ERROR', `broker 0 on node 1: ${problem}`]

for (const [behaviour, symptom, shownAfter, killedAfter] of [
  ['stopped', 'its process is stopped', 5, 15],
  ['blocked', 'it is blocked', 10, 30],
  ['busy', 'it is busy', 15, 120],
] as const) {
  t.test(`a broker that stays ${behaviour} is shown, and later replaced; one that recovers is kept`, async (t) => {
    const service = await FakeService.start()
    const status = await service.order()
    const first = service.brokers[0]!
    first.behaviour = behaviour
    await service.run(shownAfter - 2)
    t.strictSame(await status(), RUNNING)
    await service.run(5)
    t.strictSame(await status(), error(`it does not respond: ${symptom}`))
    first.behaviour = 'well'
    await service.run(3)
    t.strictSame(await status(), RUNNING)
    first.behaviour = behaviour
    await service.run(killedAfter - 2)
    t.equal(first.isRunning, true)
    await service.run(6)
    t.strictSame(
      service.brokers.map(({ isRunning }) => isRunning),
      [false, true],
    )
    t.strictSame(await status(), RUNNING)
  })
}

t.test('a long recovery is not interrupted, but a process that is stopped during it is replaced', async (t) => {
  const service = await FakeService.start()
  await service.order()
  service.startsAs = 'busy'
  service.brokers[0]!.kill()
  await service.run(300)
  t.equal(service.brokers.length, 2)
  service.startsAs = 'well'
  service.brokers[1]!.behaviour = 'stopped'
  await service.run(20)
  t.equal(service.brokers.length, 3)
})

t.test('on starved CPUs a silent broker gets more time', async (t) => {
  const checksUntilKill = (slowdown: number) => {
    const vitals = new Vitals(MEBIBYTE, () => slowdown)
    vitals.onHeartbeat({ turnCount: 1, cpuMs: 1, residentSize: 1 })
    return Array.from({ length: 200 }, () => vitals.check(true)).findIndex((finding) => finding?.isFatal)
  }
  t.strictSame([1, MAX_SLOWDOWN].map(checksUntilKill), [15, 68])
})

t.test('a broker may exceed its memory for a moment, and is replaced if that lasts', async (t) => {
  const service = await FakeService.start()
  const status = await service.order({ specification: '1MB' })
  const first = service.brokers[0]!
  first.residentSize = 1100 * MEBIBYTE
  await service.run(3)
  first.residentSize = 1000 * MEBIBYTE
  await service.run(10)
  t.equal(first.isRunning, true)
  service.startsAs = 'busy'
  first.residentSize = 1100 * MEBIBYTE
  await service.run(7)
  t.equal(first.isRunning, false)
  t.strictSame(await status(), error('it used 1100 MiB of memory, and may use 1024 MiB'))
})

t.test('a broker whose stored state does not fit is lent memory, but may not store more', async (t) => {
  const service = await FakeService.start({ 'milena.instances.max.memory.bytes': String(3072 * MEBIBYTE) })
  await service.order({ specification: '1MB' })
  const fillHeap = async () => {
    const broker = service.brokers.at(-1)!
    broker.kill(heapFullReason(broker.options.heapSize))
    await service.run(15)
  }
  for (let count = 0; count < 5; count++) await fillHeap()
  service.brokers.at(-1)!.residentSize = 3000 * MEBIBYTE
  await service.run(300 + 15)
  await fillHeap()
  t.strictSame(
    service.brokers.map(({ options }) => options.heapSize / MEBIBYTE),
    [512, 512, 512, 1024, 1024, 1024, 1536, 512],
  )
  t.equal(new Set(service.brokers.map(({ properties }) => properties['milena.limit.heap.bytes'])).size, 1)
})

t.test("CPU and memory follow the order, within the operator's bounds, and reach the wrapper", async (t) => {
  const service = await FakeService.start({
    'milena.instances.max.cpu.percent': '300',
    'milena.instances.max.memory.bytes': String(6144 * MEBIBYTE),
    'milena.instances.wrapper': ' confine  --cpu={cpu.percent}% {memory.bytes}',
  })
  const orders = [{ specification: '1MB' }, {}, { specification: '225MB' }, { product_id: 'c6.8u16g.cluster' }]
  for (const [index, order] of orders.entries()) await service.order({ ...order, name: `orders-${index}` })
  const expected = (percent: number, sizeMb: number) => [
    String(percent),
    (sizeMb * MEBIBYTE) / 2,
    ['confine', `--cpu=${percent}%`, String(sizeMb * MEBIBYTE)],
  ]
  t.strictSame(
    service.brokers.map(({ options: one }) => [one.properties['milena.limit.cpu.percent'], one.heapSize, one.wrapper]),
    [expected(50, 1024), expected(100, 2048), expected(150, 3072), expected(300, 6144)],
  )
})
