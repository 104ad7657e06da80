import t from 'tap'
import { Scrapes } from '../../../../broker/metrics/endpoints/scrapes.ts'
import { RateLimitedLog } from '../../../../host/logging/rate-limited-log.ts'
import { type Family, family } from '../../../../host/metrics/exposition.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'

const MAX_SIZE = 200_000

/** Each sample takes between 12 and 17 bytes. */
function samples(name: string, count: number, onSample = () => {}): Family {
  return family(name, 'gauge', 'Help.', function* () {
    for (let index = 0; index < count; index++) {
      onSample()
      yield { labels: { i: index }, value: 1 }
    }
  })
}

function setUp(own: Family[], pushed: Family[] = []) {
  const simulation = simulate(1)
  const { host, logger } = simulation.node('broker')
  const source = { brokerFamilies: () => own, clientFamilies: () => pushed }
  const scrapes = new Scrapes(host, new RateLimitedLog(logger, host.timers), source, MAX_SIZE)
  const scrape = async (query = '', finished = Promise.resolve()) => {
    const request = { method: 'GET', path: '/metrics', query: new URLSearchParams(query), finished }
    const { status, body } = await scrapes.respond(request)
    const text = Buffer.concat(body).toString()
    return { status, text, sampleCount: text.match(/^\w+\{/gm)?.length ?? 0 }
  }
  return { simulation, logger, scrapes, scrape }
}

t.test('a scrape above the limit fails and names the remedy, which works', async (t) => {
  const { scrape, logger } = setUp([samples('big', 20_000), samples('sum', 10_000)])
  t.match(await scrape(), { status: 500, sampleCount: 0, text: /exceed 200000 bytes.*exclude\[\]=/ })
  t.match(logger.lines().join('\n'), /WARN +a scrape of \/metrics failed/)
  t.match(await scrape('exclude[]=big'), { status: 200, sampleCount: 10_000 })
})

t.test('what clients push does not count against the limit', async (t) => {
  const { scrape } = setUp([samples('own', 10_000)], [samples('pushed', 20_000)])
  t.match(await scrape(), { status: 200, sampleCount: 30_000 })
})

t.test('a scrape that the stop interrupts is no success', async (t) => {
  const { scrape, scrapes } = setUp([samples('own', 10_000, () => scrapes.stop())])
  t.match(await scrape(), { status: 503, text: 'stopping\n' })
})

t.test('concurrent requests share one rendering, which reads each sample once', async (t) => {
  let count = 0
  const { scrape } = setUp([samples('own', 10_000, () => count++)])
  for (const result of await Promise.all([scrape(), scrape(), scrape()])) t.equal(result.sampleCount, 10_000)
  t.equal(count, 10_000)
})

t.test('responses that are not read take bounded memory', async (t) => {
  const { scrape, simulation } = setUp([samples('own', 10_000)])
  const reading = Promise.withResolvers<void>()
  const statuses = []
  for (let index = 0; index < 3; index++) statuses.push((await scrape('', reading.promise)).status)
  t.strictSame(statuses, [200, 200, 503])
  reading.resolve()
  await simulation.run(1)
  t.equal((await scrape()).status, 200)
})

t.test('a scrape that throws does not fail the next', async (t) => {
  let isBroken = true
  const { scrape } = setUp([
    samples('own', 1, () => {
      if (isBroken) throw new Error('a bug')
    }),
  ])
  await t.rejects(scrape(), /a bug/)
  isBroken = false
  t.match(await scrape(), { status: 200, sampleCount: 1 })
})
