// The same requests to Apache Kafka 4.4.0 and to Milena, every answer compared field by field:
//   node test/conformance/run.ts [SCENARIO …] [--verbose]     a name may end in *: 'every*' is all APIs and versions,
//                                                             'controller*' what the controllers are asked,
//                                                             'old*' the old versions, against Kafka 3.9.1
//   node test/conformance/run.ts --sample                     a quick run: see sample.ts
// KAFKA=HOST:PORT and MILENA_BOOTSTRAP=HOST:PORT take brokers that run already (fresh ones: names are the same in every
// run); --on kafka compares Kafka with itself, which tells what in an answer is chance. One answer is one check.
// Accepted differences are rows of test/conformance/accepted.md.

import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { runningBroker, startBroker } from '../clients/brokers.ts'
import { Accepted } from './accepted.ts'
import { ADMIN, securedSettings } from './acls/principals.ts'
import { aclScenarios } from './acls/scenarios.ts'
import { differences } from './normalise.ts'
import { startWithKRaft, startWithZooKeeper } from './old/kafka.ts'
import { OLD, oldScenarios, zooKeeperScenarios } from './old/scenarios.ts'
import { Peer } from './peer.ts'
import { WALK, walkScenarios } from './random/scenarios.ts'
import { isInSample } from './sample.ts'
import { clusterScenarios } from './scenarios/cluster.ts'
import { configScenarios } from './scenarios/configs.ts'
import { consumerScenarios } from './scenarios/consumers.ts'
import { CONTROLLER, controllerScenarios } from './scenarios/controller.ts'
import { dataScenarios } from './scenarios/data.ts'
import { everyScenarios, firstScenarios } from './scenarios/every.ts'
import { fetchingScenarios } from './scenarios/fetching.ts'
import { groupScenarios } from './scenarios/groups.ts'
import { levelScenarios } from './scenarios/levels.ts'
import { logDirScenarios } from './scenarios/log-dirs.ts'
import { memberScenarios } from './scenarios/members.ts'
import { operatingScenarios } from './scenarios/operating.ts'
import { producingScenarios } from './scenarios/producing.ts'
import { quotaScenarios } from './scenarios/quotas.ts'
import { securingScenarios } from './scenarios/securing.ts'
import { shareAcknowledgingScenarios } from './scenarios/share-acknowledging.ts'
import { shareSessionScenarios } from './scenarios/share-sessions.ts'
import { shareScenarios } from './scenarios/shares.ts'
import { streamsScenarios } from './scenarios/streams.ts'
import { telemetryScenarios } from './scenarios/telemetry.ts'
import { timeoutScenarios } from './scenarios/timeouts.ts'
import { topicScenarios } from './scenarios/topics.ts'
import { transactionScenarios } from './scenarios/transactions.ts'
import { validatingScenarios } from './scenarios/validating.ts'
import { type Endpoints, type Entry, type Scenario, Session } from './session.ts'

interface Run {
  readonly transcript: readonly Entry[]
  readonly error: string | undefined
  readonly elapsedMs: number
}

interface Failure {
  readonly label: string
  readonly reasons: readonly string[]
}

interface Verdict {
  readonly sameCount: number
  readonly count: number
  readonly failures: readonly Failure[]
  readonly elapsedMs: number
}

const ofBrokers: Readonly<Record<string, Scenario>> = {
  ...firstScenarios,
  ...clusterScenarios,
  ...topicScenarios,
  ...dataScenarios,
  ...producingScenarios,
  ...validatingScenarios,
  ...fetchingScenarios,
  ...groupScenarios,
  ...levelScenarios,
  ...logDirScenarios,
  ...memberScenarios,
  ...consumerScenarios,
  ...configScenarios,
  ...operatingScenarios,
  ...quotaScenarios,
  ...securingScenarios,
  ...shareScenarios,
  ...shareAcknowledgingScenarios,
  ...shareSessionScenarios,
  ...streamsScenarios,
  ...telemetryScenarios,
  ...transactionScenarios,
  ...timeoutScenarios,
  ...everyScenarios,
}
const walks = new Set(Object.values(walkScenarios))

/** Names are the same for broker and controller: each round has brokers of its own. */
const rounds = [ofBrokers, controllerScenarios, aclScenarios, walkScenarios, oldScenarios, zooKeeperScenarios]

// On both. Fewer partitions than by default, so that the internal topic is there soon; sessions may be short, so that
// one can be seen to end.
const settings = [
  'node.id=1',
  'offsets.topic.num.partitions=4',
  'share.coordinator.state.topic.num.partitions=2',
  'transaction.state.log.num.partitions=4',
  'group.min.session.timeout.ms=100',
  // Records are of long past, and would be deleted when Kafka first looks, half a minute after its start.
  'log.retention.ms=-1',
  // A disk that stands still must not end a session or a lock, nor make a target late.
  ...['consumer', 'share', 'streams'].map((kind) => `group.${kind}.session.timeout.ms=60000`),
  'group.share.record.lock.duration.ms=60000',
  'group.consumer.assignment.interval.ms=5000',
]

/** Of walks: assignments are made at once, and not by and by. */
const runBlocking = ['consumer', 'share'].flatMap((kind) => [
  `group.${kind}.assignment.interval.ms=0`,
  `group.${kind}.assignor.offload.enable=false`,
])

/** Of Milena: as Kafka is told where to listen. */
const listening = [
  'listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
  'advertised.listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
  'inter.broker.listener.name=PLAINTEXT',
  'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
  'controller.quorum.bootstrap.servers=127.0.0.1:0',
]

const { values, positionals } = parseArgs({
  options: {
    on: { type: 'string' },
    sample: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
  allowPositionals: true,
})
const write = (line: string) => process.stdout.write(`${line}\n`)
const accepted = new Accepted()
const acceptedOld = new Accepted(readFileSync(new URL('old/accepted.md', import.meta.url), 'utf8'))
let passed = 0
let failed = 0

const all = rounds.flatMap((scenarios) => Object.keys(scenarios))
const chosen = positionals.length > 0 ? positionals.flatMap((name) => named(name, all)) : all
for (const scenarios of rounds) {
  const names = chosen.filter((name) => name in scenarios && (!values.sample || isInSample(name)))
  if (names.length > 0) await runRound(scenarios, names)
}
if (positionals.length === 0 && !values.sample && values.on !== 'kafka')
  for (const pattern of [...accepted.unused(), ...acceptedOld.unused()])
    fail({ label: 'accepted.md', reasons: [`no response needs the row ${pattern}`] })
write(`conformance: ${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 && passed > 0 ? 0 : 1

function named(name: string, all: readonly string[]): readonly string[] {
  const names = all.filter((one) => (name.endsWith('*') ? one.startsWith(name.slice(0, -1)) : one === name))
  if (names.length === 0) throw new Error(`no scenario named ${name}; there are ${all.join(', ')}`)
  return names
}

/**
 * Kafka applies some changes after it has responded, so on a busy machine it sometimes gives a stale response. A
 * scenario that differs is therefore repeated on a fresh Kafka. Milena runs only once, and its responses must equal
 * those of one of Kafka's two runs.
 */
async function runRound(scenarios: Readonly<Record<string, Scenario>>, names: readonly string[]): Promise<void> {
  const mayRepeat = values.on !== 'kafka' && !process.env['KAFKA']
  const differing = new Map<string, { actual: Run; verdict: Verdict }>()
  await withBroker(scenarios, 'kafka', process.env['KAFKA'], (kafka) =>
    withBroker(scenarios, values.on === 'kafka' ? 'kafka' : 'milena', process.env['MILENA_BOOTSTRAP'], (ours) =>
      inOrder(names, async (name) => {
        const [expected, actual] = await Promise.all([play(scenarios[name]!, kafka), play(scenarios[name]!, ours)])
        const verdict = judge(name, expected, actual)
        if (mayRepeat && verdict.failures.length > 0) differing.set(name, { actual, verdict })
        else report(name, verdict)
      }),
    ),
  )
  if (differing.size === 0) return
  // A scenario depends on what the earlier ones have left on the broker.
  const needed = names.slice(0, names.findLastIndex((name) => differing.has(name)) + 1)
  await withBroker(scenarios, 'kafka', undefined, (kafka) =>
    inOrder(needed, async (name) => {
      const expected = await play(scenarios[name]!, kafka)
      const first = differing.get(name)
      if (first === undefined) return
      const second = judge(name, expected, first.actual)
      if (second.failures.length > 0) return report(name, first.verdict)
      for (const failure of first.verdict.failures) show("# only in Kafka's first run:", failure)
      report(name, second)
    }),
  )
}

async function inOrder(names: readonly string[], run: (name: string) => Promise<void>): Promise<void> {
  for (const name of names) if (!(name in shareAcknowledgingScenarios)) await run(name)
  // A minute each, most of it waiting, with topics and groups that no other knows.
  await Promise.all(names.filter((name) => name in shareAcknowledgingScenarios).map(run))
}

async function withBroker(
  scenarios: Readonly<Record<string, Scenario>>,
  kind: 'kafka' | 'milena',
  bootstrap: string | undefined,
  use: (endpoints: Endpoints) => Promise<void>,
): Promise<void> {
  const isOld = scenarios === oldScenarios || scenarios === zooKeeperScenarios
  const isSecured = scenarios === aclScenarios || isOld
  const more = isSecured ? securedSettings : scenarios === walkScenarios ? runBlocking : []
  const own = kind === 'kafka' ? [] : [...listening, `milena.old.api.versions.enable=${isOld}`]
  const startOldKafka = scenarios === oldScenarios ? startWithKRaft : startWithZooKeeper
  const start = (all: string[]) => (isOld && kind === 'kafka' ? startOldKafka(all) : startBroker(kind, all))
  const broker = bootstrap ? runningBroker(bootstrap) : await start([...settings, ...own, ...more])
  try {
    const user = isSecured ? ADMIN : undefined
    const controller = isOld ? broker.bootstrap : await controllerOf(broker.bootstrap, user)
    await use({ bootstrap: broker.bootstrap, dataDir: broker.dataDir, controller, user, isOld })
  } finally {
    await broker.dispose(false)
  }
}

/** Where its controller is, a broker knows. */
async function controllerOf(bootstrap: string, user: string | undefined): Promise<string> {
  const peer = new Peer(bootstrap, user)
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const response = await peer.request('DescribeQuorum', 2, { topics })
  peer.close()
  const listener = response.kind === 'body' ? response.body.nodes[0]?.listeners[0] : undefined
  if (listener === undefined) throw new Error(`${bootstrap} has no listener for its controller`)
  return `${listener.host}:${listener.port}`
}

async function play(scenario: Scenario, on: Endpoints): Promise<Run> {
  const startedAt = performance.now()
  const session = new Session(on, walks.has(scenario))
  let error: string | undefined
  try {
    await scenario(session)
  } catch (reason) {
    error = reason instanceof Error ? `${reason.message}${values.verbose ? `\n${reason.stack}` : ''}` : String(reason)
  }
  session.close()
  const labels = session.transcript.map((entry) => `${entry.api}: ${entry.label}`)
  const twice = labels.find((label, i) => labels.indexOf(label) !== i)
  error ??= twice && `two requests have the label ${twice}`
  return { transcript: session.transcript, error, elapsedMs: performance.now() - startedAt }
}

function judge(name: string, expected: Run, actual: Run): Verdict {
  const failures: Failure[] = []
  let sameCount = 0
  const byLabel = new Map(actual.transcript.map((entry) => [`${entry.api}: ${entry.label}`, entry]))
  for (const entry of expected.transcript) {
    const label = `${name} / ${entry.api}: ${entry.label}`
    if (values.verbose) write(`    ${label}\n        ${JSON.stringify(entry.response)}`)
    const reasons = compare(name, entry, byLabel.get(`${entry.api}: ${entry.label}`))
    if (reasons.length === 0) sameCount++
    else failures.push({ label, reasons })
    // The next request of a walk depends on the responses so far.
    if (name.startsWith(WALK) && failures.length > 0) break
  }
  if (expected.error) failures.push({ label: name, reasons: [`Kafka did not come to the end: ${expected.error}`] })
  if (actual.error) failures.push({ label: name, reasons: [`Milena did not come to the end: ${actual.error}`] })
  const elapsedMs = Math.max(expected.elapsedMs, actual.elapsedMs)
  return { sameCount, count: expected.transcript.length, failures, elapsedMs }
}

/** Describes the differences that are not accepted. */
function compare(scenario: string, expected: Entry, actual: Entry | undefined): string[] {
  if (actual === undefined) return ['not asked: a response before it was not as expected']
  // A row may be for the controller alone.
  const labels = scenario.startsWith(CONTROLLER) ? [expected.label, `${CONTROLLER}${expected.label}`] : [expected.label]
  const lists = scenario.startsWith(OLD) ? [accepted, acceptedOld] : [accepted]
  const shown = (value: unknown) => JSON.stringify(value)?.slice(0, 200) ?? 'nothing'
  return differences(expected.response, actual.response)
    .filter(({ path }) => !labels.some((one) => lists.some((list) => list.has(`${expected.api}${path}`, one))))
    .map(({ path, kafka: theirs, ours: own }) => `${expected.api}${path}: ${shown(own)}, Kafka: ${shown(theirs)}`)
}

function report(name: string, { sameCount, count, failures, elapsedMs }: Verdict): void {
  passed += sameCount
  for (const failure of failures) fail(failure)
  const result = failures.length === 0 ? 'ok' : 'not ok'
  write(`${result} - ${name}: ${sameCount} of ${count} responses are the same (${(elapsedMs / 1000).toFixed(1)} s)`)
}

function fail(failure: Failure): void {
  failed++
  show('not ok -', failure)
}

function show(prefix: string, { label, reasons }: Failure): void {
  write(`${prefix} ${label}`)
  const shown = values.verbose ? reasons.length : 8
  for (const reason of reasons.slice(0, shown)) write(`    ${reason}`)
  if (reasons.length > shown) write(`    and ${reasons.length - shown} more`)
}
