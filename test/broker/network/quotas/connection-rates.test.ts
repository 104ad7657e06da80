import t from 'tap'
import { PerHostLimits } from '../../../../broker/network/per-host-limits.ts'
import { Bounds } from '../../../../broker/network/quotas/bounds.ts'
import { ConnectionRates } from '../../../../broker/network/quotas/connection-rates.ts'
import { imageOfQuotas } from './image-of-quotas.ts'

const windows = { count: 11, sizeMs: 1000 }

t.test(
  'beyond the rate of the broker connections come in one by one, beyond that of an address not at all',
  async (t) => {
    let now = 1000
    const clock = { now: () => now, monotonic: () => now }
    const rates = new ConnectionRates(clock, windows, () => 10)
    const waits = Array.from({ length: 110 }, () => rates.admit('a', 'PLAINTEXT').waitMs)
    t.ok(waits.slice(0, 100).every((ms) => ms === 0))
    const last = waits.slice(100)
    t.ok(
      last.every((ms, index) => ms > 0 && (index === 0 || ms >= last[index - 1]! + 100)),
      `${last}`,
    )
    const byAddress = new ConnectionRates(clock, windows, () => Number.POSITIVE_INFINITY)
    byAddress.bounds = Bounds.of(
      imageOfQuotas([[{ ip: '10.0.0.1' }, 'connection_creation_rate', 1]]),
      'connection_creation_rate',
    )
    for (let index = 0; index < 10; index++) t.notOk(byAddress.admit('10.0.0.1', 'PLAINTEXT').isRefused)
    t.match(byAddress.admit('10.0.0.1', 'PLAINTEXT'), { isRefused: true, waitMs: 1000 })
    t.match(byAddress.admit('10.0.0.2', 'PLAINTEXT'), { isRefused: false, waitMs: 0 })
    now += 11_000
    t.match(byAddress.admit('10.0.0.1', 'PLAINTEXT'), { isRefused: false, waitMs: 0 })
  },
)

t.test('at a rate of 0 one comes in a window, as in Kafka, so that somebody can set another rate', async (t) => {
  const clock = { now: () => 1000, monotonic: () => 1000 }
  let limit = 0
  const rates = new ConnectionRates(clock, windows, () => limit)
  t.same([rates.admit('a', 'PLAINTEXT').waitMs, rates.admit('a', 'PLAINTEXT').waitMs], [1000, 2000])
  limit = 1
  for (let index = 0; index < 10; index++) t.ok(rates.admit('a', 'PLAINTEXT').waitMs < 20_000)
})

t.test('an IPv6 address is bounded however it was written', async (t) => {
  const clock = { now: () => 1000, monotonic: () => 1000 }
  const rates = new ConnectionRates(clock, windows, () => Number.POSITIVE_INFINITY)
  const key = 'connection_creation_rate'
  rates.bounds = Bounds.of(imageOfQuotas([[{ ip: '2001:DB8:0:0:0:0:0:1' }, key, 1]]), key)
  const refused = Array.from({ length: 11 }, () => rates.admit('2001:db8::1', 'PLAINTEXT').isRefused)
  t.equal(refused.at(-1), true)
})

t.test('an IPv4-mapped address names the IPv4 client, in a quota and in a limit of connections', async (t) => {
  const key = 'connection_creation_rate'
  t.equal(Bounds.of(imageOfQuotas([[{ ip: '::ffff:10.0.0.1' }, key, 1]]), key)!.findAddress('10.0.0.1')?.limit, 1)
  const host = { clock: { monotonic: () => 0 }, network: { addressesOf: async () => [] } }
  const { counts } = new PerHostLimits('::ffff:10.0.0.1:5,[0:0:0:0:0:0:0:1]:6', host)
  t.strictSame(Object.fromEntries(counts), { '10.0.0.1': 5, '::1': 6 })
})

t.test('a listener has a rate of its own beside that of the broker', async (t) => {
  const clock = { now: () => 1000, monotonic: () => 1000 }
  const rates = new ConnectionRates(clock, windows, (listener) => (listener === 'OUTSIDE' ? 1 : 10))
  const waits = (listener: string, count: number) =>
    Array.from({ length: count }, () => rates.admit('a', listener).waitMs).filter((ms) => ms > 0).length
  t.equal(waits('OUTSIDE', 15), 5)
  t.equal(waits('INSIDE', 90), 5, 'those of the other listener count for the broker')
})

t.test('more than the rate lets in are sent away, and those who are let in wait for seconds only', async (t) => {
  let now = 1000
  const rates = new ConnectionRates({ now: () => now, monotonic: () => now }, windows, () => 10)
  let letIn = 0
  for (; now < 66_000; now += 50) {
    const { waitMs, isRefused } = rates.admit('a', 'PLAINTEXT')
    if (waitMs > 10_000) t.fail(`waits for ${waitMs} ms`)
    if (!isRefused) letIn++
  }
  t.ok(letIn > 640, `${letIn} of 1300`)
})

t.test("a protected listener does not wait for the broker's rate", async (t) => {
  const clock = { now: () => 1000, monotonic: () => 1000 }
  const rates = new ConnectionRates(clock, windows, (listener) => (listener === null ? 1 : Number.POSITIVE_INFINITY))
  for (let count = 0; count < 100; count++) rates.admit('client', 'OUTSIDE')
  t.ok(rates.admit('client', 'OUTSIDE').waitMs > 0)
  t.strictSame(rates.admit('broker', 'INSIDE', true), { waitMs: 0, isRefused: false })
})
