// Three Milena voters beside Kafka with the same files, and changes of voters:
// npm run bench -- voters [options]
//
//   --rounds N    3 by default. A round starts fresh clusters, which take turns at being first
//   --seconds N   8 by default: the idle time before the memory is read
//
// Needs Linux, Go, JDK 25 and Maven. A run without options replaces bench/results/voters.md.

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { run } from '../../test/clients/harness.ts'
import { eventually } from '../../test/harness/until.ts'
import type { Kind } from '../load/broker.ts'
import { produce } from '../load/produce.ts'
import { describe, machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { residentSize } from '../sampler.ts'
import { median } from '../statistics.ts'
import { format, markdown } from '../table.ts'
import { FULL_LOAD, gap, sum } from './cases.ts'
import { NODE_IDS, ThreeNodes } from './three-nodes.ts'
import { type Changes, measureChanges } from './voter-changes.ts'

const POLL = { pollMs: 20 }

/** A figure of the voters, and the same figure of the cluster with which they are compared. */
type Pair = readonly [voters: number, other: number]

interface Round extends Changes {
  readonly startSeconds: Pair
  readonly idleMegabytes: Pair
  /** One for each killed node. */
  readonly pauseSeconds: readonly number[]
}

const print = (line: string) => process.stdout.write(`${line}\n`)

export async function voters(args: readonly string[]): Promise<void> {
  const options = { rounds: { type: 'string', default: '3' }, seconds: { type: 'string', default: '8' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const [roundCount, seconds] = [Number(values.rounds), Number(values.seconds)]
  if (![roundCount, seconds].every((value) => Number.isInteger(value) && value > 0)) {
    const code = 'ERR_PARSE_ARGS_INVALID_OPTION_VALUE'
    throw Object.assign(new Error('--rounds and --seconds need a positive whole number'), { code })
  }
  const rounds: Round[] = []
  for (let index = 0; index < roundCount; index++) {
    const round = await measureRound(index, seconds)
    rounds.push(round)
    for (const [name, figures] of Object.entries(round)) print(`round ${index + 1}, ${name}: ${listOf(figures)}`)
  }
  const head = `${describe(machine())}; Apache Kafka 4.4.0. ${roundCount} round(s).`
  const page = `# Voters\n\n${head}\n\n${summaryOf(rounds)}`
  writeFileSync(resultFile('voters.md', { isPartial: args.length > 0 }), page)
  print(`\n${page}`)
}

async function measureRound(index: number, seconds: number): Promise<Round> {
  const [own, kafka] = await inTurn(index, ['milena', 'kafka'] as const, (kind) =>
    withCluster(kind, (cluster) => startAndIdle(cluster, seconds)),
  )
  return {
    startSeconds: [own.startSeconds, kafka.startSeconds],
    idleMegabytes: [own.idleMegabytes, kafka.idleMegabytes],
    pauseSeconds: await withCluster('milena', pauses),
    ...(await withCluster('milena', measureChanges)),
  }
}

/** In an odd turn the second subject is measured first. The results are in the order of the subjects. */
async function inTurn<Subject, Result>(
  turn: number,
  [first, second]: readonly [Subject, Subject],
  measure: (subject: Subject) => Promise<Result>,
): Promise<[Result, Result]> {
  if (turn % 2 === 0) return [await measure(first), await measure(second)]
  const ofSecond = await measure(second)
  return [await measure(first), ofSecond]
}

async function withCluster<Result>(kind: Kind, work: (cluster: ThreeNodes) => Promise<Result>) {
  const cluster = await ThreeNodes.create(kind)
  // The write-back of an earlier cluster's pages would slow this one's fsyncs.
  await run('sync', ['--file-system', cluster.root])
  return work(cluster).finally(() => cluster.dispose())
}

/** The first write goes to a new topic with three replicas. The time leaves out the formatting that Kafka needs. */
async function startAndIdle(cluster: ThreeNodes, idleSeconds: number) {
  const startedAt = performance.now()
  await Promise.all(cluster.nodes.map((node) => node.start()))
  const request = { topics: [], allowAutoTopicCreation: false }
  const metadata = () => cluster.withAdmin(0, (admin) => admin.ask('Metadata', 5, request))
  await eventually('there are three brokers', async () => (await metadata()).brokers.length === 3, POLL)
  const oneBatch = { ...FULL_LOAD, topic: 'first', partitions: 1, connections: 1, seconds: 60, maxBytes: 1 }
  const written = eventually('a write is acknowledged', () => produce(cluster.addresses, oneBatch), POLL)
  const [writtenAt] = await Promise.all([written.then(() => performance.now()), cluster.createTopic(oneBatch.topic, 1)])
  await sleep(idleSeconds * 1000)
  return {
    startSeconds: (writtenAt - startedAt) / 1000,
    idleMegabytes: sum(cluster.pids.map((pid) => residentSize(pid))) / NODE_IDS.length / 1e6,
  }
}

/** Each node is killed once, so the victims include the controller and the leader of the members. */
async function pauses(cluster: ThreeNodes): Promise<number[]> {
  const found: number[] = []
  for (const id of NODE_IDS) {
    await cluster.start()
    found.push((await gap('SIGKILL', id)(cluster))['gap s'])
  }
  return found
}

const mediansOf = (pairs: readonly Pair[]): Pair => [
  median(pairs.map(([own]) => own)),
  median(pairs.map(([, other]) => other)),
]
const listOf = (values: readonly number[]) => values.map(format).join(', ')

function summaryOf(rounds: readonly Round[]): string {
  const row = (title: string, beside: string, name: Exclude<keyof Round, 'pauseSeconds' | keyof Changes>) => {
    const pairs = rounds.map((round) => round[name])
    const ratios = pairs.map(([own, other]) => own / other)
    return [title, beside, ...mediansOf(pairs), median(ratios), listOf(ratios)]
  }
  const rows = [
    row('From three empty nodes to the first write, s', 'Kafka', 'startSeconds'),
    row('Idle memory of a node with its member, MB', 'Kafka', 'idleMegabytes'),
  ]
  const columns = ['figure', 'other', 'of the voters', 'of the other', 'voters ÷ other', 'in each round']
  const longest = (title: string, of: (round: Round) => readonly number[]) => {
    const all = rounds.flatMap(of)
    return [title, Math.max(...all), listOf(all)]
  }
  const times = [
    longest('Pause of writes after kill -9 of a voter', (round) => round.pauseSeconds),
    longest('Pause of writes while a voter is added', (round) => round.addPauseSeconds),
    longest('Pause of writes while a voter is removed', (round) => round.removePauseSeconds),
    longest('Pause of writes while a dead voter is replaced', (round) => round.replacePauseSeconds),
    longest('From starting an empty replacement until it votes', (round) => [round.voteSeconds[0]]),
    longest('The same if the old address is silent', (round) => [round.voteSeconds[1]]),
  ]
  const ofTimes = markdown({ title: 'Faults and changes', columns: ['figure', 'longest, s', 'all, s'], rows: times })
  return `${markdown({ title: 'Medians', columns, rows })}\n${ofTimes}`
}
