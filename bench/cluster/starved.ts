// Healthy clusters on oversubscribed CPUs: npm run bench -- starved [options]
//
//   --minutes N     of starvation; 10 by default
//   --loops N       busy loops; 30 for each CPU by default
//   --only KIND     kafka or milena. By default both clusters run at the same time, under the same loops
//   --from-start    the loops begin before the clusters start. By default they begin suddenly, under a running load
//   --keep FOLDER   copies the logs of all processes there
//
// Nothing fails, so every fencing is a false one. They are counted in the logs. Needs Linux, Go, JDK 25 and Maven.

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Child } from '../../test/harness/child.ts'
import { until } from '../../test/harness/until.ts'
import { type Kind, kinds } from '../load/broker.ts'
import { describe, machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { markdown } from '../table.ts'
import { startProducer } from './cases.ts'
import { SLOW_LIMIT_MS, ThreeNodes } from './three-nodes.ts'

const LOOPS_PER_CPU = 30
const TOPIC = 'starved'
/** Ends with its parent, which may be killed. */
const BUSY_LOOP = 'while kill -0 $PPID; do :; done'

const EVENTS: Readonly<Record<string, Readonly<Record<Kind, RegExp>>>> = {
  fencings: { kafka: /Fencing broker \d+ .*because its session has timed out/g, milena: /broker is fenced/g },
  'controller elections': { kafka: /Becoming the active controller/g, milena: /this node is the controller/g },
}

/** One cluster under the load of a Java producer. */
class Subject {
  readonly cluster: ThreeNodes
  #producer: Child | null = null
  #before = new Map<string, number>()
  #acknowledged = 0
  #longestGapMs = 0

  constructor(cluster: ThreeNodes) {
    this.cluster = cluster
  }

  async start(): Promise<void> {
    await this.cluster.start()
    await this.cluster.createTopic(TOPIC, 3)
    this.#producer = await startProducer(this.cluster, TOPIC, [], (_partition, gapMs) => {
      this.#acknowledged++
      this.#longestGapMs = Math.max(this.#longestGapMs, gapMs)
    })
    await until('acknowledgements', () => this.#acknowledged > 1000, { limitMs: SLOW_LIMIT_MS })
  }

  /** What has happened so far is not counted. */
  reset(): void {
    this.#before = this.#logged()
    this.#acknowledged = 0
    this.#longestGapMs = 0
  }

  get figures(): Map<string, number> {
    const counts = [...this.#logged()].map(([name, count]) => [name, count - (this.#before.get(name) ?? 0)] as const)
    return new Map([
      ...counts,
      ['records acknowledged', this.#acknowledged],
      ['longest gap s', this.#longestGapMs / 1000],
    ])
  }

  async dispose(logFolder: string | undefined): Promise<void> {
    this.#producer?.kill('SIGKILL')
    const { root, kind } = this.cluster
    const filter = (path: string) => path === root || (path.endsWith('.log') && path === join(root, basename(path)))
    if (logFolder !== undefined) cpSync(root, join(logFolder, kind), { recursive: true, filter })
    await this.cluster.dispose()
  }

  #logged(): Map<string, number> {
    const { nodes, kind } = this.cluster
    const log = nodes.map(({ logPath }) => readFileSync(logPath, 'utf8')).join('')
    return new Map(Object.entries(EVENTS).map(([name, patterns]) => [name, log.match(patterns[kind])?.length ?? 0]))
  }
}

export async function starved(args: readonly string[]): Promise<void> {
  const { minutes, loopCount, chosenKinds, isFromStart, logFolder } = readOptions(args)
  const subjects: Subject[] = []
  const loops: Child[] = []
  const starve = () => loops.push(...Array.from({ length: loopCount }, () => new Child('sh', ['-c', BUSY_LOOP])))
  const title = `${minutes} minutes beside ${loopCount} busy loops${isFromStart ? ', and the start' : ''}`
  try {
    for (const kind of chosenKinds) subjects.push(new Subject(await ThreeNodes.create(kind, { logsController: true })))
    if (isFromStart) starve()
    await Promise.all(subjects.map((subject) => subject.start()))
    if (!isFromStart) {
      // Milena remembers the load of the start for up to a minute, which would spare it the surprise.
      await sleep(60_000)
      for (const subject of subjects) subject.reset()
      starve()
    }
    await sleep(minutes * 60_000)
    const figures = subjects.map((subject) => subject.figures)
    const rows = [...figures[0]!.keys()].map((name) => [name, ...figures.map((one) => one.get(name)!)])
    const page = `${describe(machine())}\n\n${markdown({ title, columns: ['figure', ...chosenKinds], rows })}`
    process.stdout.write(`${page}\n`)
    writeFileSync(resultFile(args.length === 0 ? 'starved.md' : 'partial-starved.md'), `# Starved of CPU\n\n${page}`)
  } finally {
    for (const loop of loops) loop.kill('SIGKILL')
    for (const subject of subjects) await subject.dispose(logFolder)
  }
}

function readOptions(args: readonly string[]) {
  const text = { type: 'string' } as const
  const options = { minutes: text, loops: text, only: text, keep: text, 'from-start': { type: 'boolean' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const misuse = (message: string) => Object.assign(new Error(message), { code: 'ERR_PARSE_ARGS_INVALID_OPTION_VALUE' })
  const minutes = Number(values.minutes ?? 10)
  const loopCount = Number(values.loops ?? LOOPS_PER_CPU * availableParallelism())
  const chosenKinds = kinds.filter((kind) => kind === (values.only ?? kind))
  if (!(minutes > 0)) throw misuse('--minutes needs a positive number')
  if (!Number.isInteger(loopCount) || loopCount < 0) throw misuse('--loops needs a whole number')
  if (chosenKinds.length === 0) throw misuse(`--only takes ${kinds.join(' or ')}`)
  return { minutes, loopCount, chosenKinds, isFromStart: values['from-start'] === true, logFolder: values.keep }
}
