// Measures how long the console's pages take to open, from the request for the page to their data, with many topics.
//
//   node test/console/many-topics.ts [TOPICS]

import { startBroker } from './broker.ts'
import { launchChromium, Visitor } from './visitor.ts'

const BATCH_SIZE = 500
const ROUNDS = 5
const count = Number(process.argv[2] ?? 10_000)
const PAGES = { '/': 'Messages per second', '/topics': 'topic-00000' }

const broker = await startBroker()
try {
  for (let first = 0; first < count; first += BATCH_SIZE) {
    const names = Array.from({ length: Math.min(BATCH_SIZE, count - first) }, (_, index) => first + index)
    const topics = names.map((at) => ({
      name: `topic-${String(at).padStart(5, '0')}`,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    const response = await broker.kafka.send('CreateTopics', { topics, timeoutMs: 120_000 }, { timeoutMs: 150_000 })
    const failed = response.topics.find(({ errorCode }) => errorCode !== 0)
    if (failed !== undefined) throw new Error(`${failed.name}: ${failed.errorMessage}`)
  }
  const browser = await launchChromium()
  const visitor = await Visitor.arrive(browser, broker.url)
  await visitor.logIn('admin', '/none')
  for (const [path, text] of Object.entries(PAGES)) {
    const times = []
    for (let round = 0; round < ROUNDS; round++) {
      await visitor.page.goto('about:blank')
      const startedAt = performance.now()
      await visitor.open(path)
      await visitor.sees(text)
      times.push(Math.round(performance.now() - startedAt))
    }
    process.stdout.write(`${path} with ${count} topics: ${times.join(', ')} ms\n`)
  }
  await browser.close()
} finally {
  await broker.stop()
}
