// Mirrors from Apache Kafka, with real processes. SEED sets the moment of the last kill -9 in a promotion.
//
//   node --conditions=milena-source test/clients/mirror/run.ts CASE

import assert from 'node:assert/strict'
import { backToKafka } from './back-to-kafka.ts'
import { type Run, runAndExit } from './case.ts'
import { startSource, Target } from './clusters.ts'
import { flink } from './flink.ts'
import { kafkaGo } from './kafka-go.ts'
import { move } from './move.ts'
import { readWithOthers } from './readers.ts'
import { startSecuredSource } from './secured-source.ts'
import { streams } from './streams.ts'
import { switchAddress } from './switch.ts'

const CASES: Readonly<Record<string, (run: Run) => Promise<void>>> = {
  async 'from-2.3'(run) {
    const [source, target] = await Promise.all([startSource(run.root, '2.3.1'), Target.start(run.root)])
    await move(run, { version: '2.3.1', source, target })
    await target.stop()
  },
  async 'from-3.9'(run) {
    const [secured, target] = await Promise.all([startSecuredSource(run.root), Target.start(run.root)])
    const topics = await move(run, { version: '3.9.1', target, ...secured })
    await readWithOthers(run, target)
    await backToKafka(run, target, topics)
  },
  async 'from-4.4'(run) {
    const [source, target] = await Promise.all([startSource(run.root, '4.4.0'), Target.start(run.root, 3)])
    await move(run, { version: '4.4.0', source, target })
    await target.stop()
  },
  flink,
  'kafka-go': kafkaGo,
  streams,
  'switch-2.3': (run) => switchAddress(run, '2.3.1'),
  'switch-4.4': (run) => switchAddress(run, '4.4.0'),
}

const name = process.argv[2] ?? ''
assert.ok(Object.hasOwn(CASES, name), `name one of these cases: ${Object.keys(CASES).join(', ')}`)
await runAndExit(`mirror ${name}`, CASES[name]!)
