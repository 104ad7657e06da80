// `npm test`: types, lint, then the test files. The last line is `N passed, N failed`; the exit code is 1
// when something failed, types and lint included, or when no test ran.
//
//   npm test                            every *.test.ts, and the *.slow.ts in HIGH_RISK
//   npm test -- test/host               only these files or folders, *.slow.ts included, without types and lint
//   npm test -- --remaining test/host   only those of them that `npm test` leaves out
//   npm test -- --changed [REVISION]    what the work since that revision can affect; by default, the unpushed work
//   npm test -- --changed --budget 60   the nearest tests first, and starts none after 60 s; `none` lifts the limit
//   npm test -- --changed --bail        stops at the first failure
//   SEED=7 npm test -- test/host/…      replays a random test
//   JOBS=1 npm test                     runs one file at a time
//
// Tools are started by the Node that runs this file, from their JavaScript: no shell, no npm, the same on every system.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { argumentsOf, commandsFor, DEFAULT_BUDGET_SECONDS, inOrder, type Job, runWhile } from './changed/budget.ts'
import { changedFiles, changedLines, isSlow, select } from './changed/selection.ts'
import { type Counts, report } from './report.ts'
import { files as sourceFiles } from './tidy/source-files.ts'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const modules = join(root, 'node_modules')
const tapScript = join(modules, 'tap/dist/esm/run.mjs')
/** One more than the cores of the smallest machine, because tests of real clients mostly wait. */
const JOBS = Number(process.env['JOBS'] ?? 3)
const FILE_LIMIT_SECONDS = 600
const FIRST_SEED = process.env['SEED'] ?? '1'
const NODE_OPTIONS = [
  '--conditions=milena-source',
  '--import=./test/exact-arrays.ts',
  '--import=./test/uncaught-errors.ts',
  // kafkajs sets timers in the past, on which Node comments.
  '--disable-warning=TimeoutNegativeWarning',
]

/** A simulation makes much short-lived garbage. These options save about a tenth of its CPU time. */
const SIMULATION_OPTIONS = ['--min-semi-space-size=64', '--max-semi-space-size=64', '--single-threaded-gc']

/** The slow files that `npm test` runs all the same, because what they guard against loses or exposes records. */
const HIGH_RISK = [
  'test/broker/replication/leader-recovery.slow.ts',
  'test/broker/security/encryption/encryption.slow.ts',
  'test/clients/kill9.slow.ts',
  'test/storage/crash.slow.ts',
  'test/storage/durability/journal/journal-crash.slow.ts',
]

/** The quick files within each of these folders share a process, so the broker is loaded and optimized once. */
const SHARING_FOLDERS = [
  ...['test/sim', 'test/broker/replication', 'test/broker/controller', 'test/broker', 'test/service', 'test/storage'],
  ...['test/bench', 'test/cli', 'test/client', 'test/host', 'test/protocol', 'test/schemas', 'test/system'],
]
/** The same for slow files. */
const SHARING_SLOW_FOLDERS = [
  ...['api', 'controller', 'coordinator', 'delivery', 'mirror'].map((folder) => `test/broker/${folder}`),
  ...['network', 'problems', 'replication', 'tiering'].map((folder) => `test/broker/${folder}`),
  ...['test/service/queues', 'test/sim', 'test/storage'],
]
/** The signs of a file that uses the real machine, or changes the process or tap's root test. */
const NEEDS_OWN_PROCESS = [
  /host\/real\/|'node:(child_process|module|net|tls|https?)'/,
  /process\.(?!env\['SEED|roles)/,
  /^t\.(?!test|setTimeout|comment)/m,
]

/** The other tests expect the paths, modes, signals or shell of a POSIX system. */
const TESTS_ON_WINDOWS = [
  'test/protocol',
  'test/storage/cleaner',
  'test/storage/log',
  'test/storage/segment',
  'test/host/windows-disk.test.ts',
  'test/platforms/disks.test.ts',
]

interface Plan {
  readonly jobs: readonly Job[]
  readonly filter: string
}

const flag = { type: 'boolean', default: false } as const
const { values, positionals } = parseArgs({
  options: { remaining: flag, changed: flag, bail: flag, budget: { type: 'string' } },
  allowPositionals: true,
})

/** The running processes that --bail ends at once. The others may have servers and files, so they finish. */
const killable = new Set<ChildProcess>()
let hasBailed = false

const print = (line: string) => process.stdout.write(`${line}\n`)
const secondsSince = (startMs: number) => ((performance.now() - startMs) / 1000).toFixed(1)

/** Silent when it succeeds. */
async function check(name: string, script: string, args: readonly string[]): Promise<boolean> {
  const child = spawn(process.execPath, [join(modules, script), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  if (code === 0) print(`ok ${name}`)
  else printFailure(`FAILED ${name}\n${stdout}${stderr}`)
  return code === 0
}

/**
 * tap generates its plugins after an install, and again when .taprc names others; until then TypeScript tests crash in
 * it.
 */
function buildTapPlugins(): void {
  const stamp = join(modules, '.milena-tap-built')
  const hash = createHash('sha256')
    .update(readFileSync(join(root, '.taprc')))
    .digest('hex')
  if (existsSync(join(root, '.tap/plugins')) && existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return
  const result = spawnSync(process.execPath, [tapScript, 'build'], { cwd: root, encoding: 'utf8' })
  if (result.status !== 0) throw new Error(`tap build failed:\n${result.stdout}${result.stderr}`)
  writeFileSync(stamp, hash)
}

function testFiles(names: readonly string[], kinds: string): string[] {
  const found = names.flatMap((name) => {
    const isFolder = existsSync(name) && statSync(name).isDirectory()
    return globSync(isFolder ? `${name}/**/*.${kinds}.ts` : name)
  })
  return [...new Set(found)].sort()
}

function sharedFolderOf(file: string): string | undefined {
  const source = readFileSync(file, 'utf8')
  if (NEEDS_OWN_PROCESS.some((sign) => sign.test(source))) return undefined
  return (isSlow(file) ? SHARING_SLOW_FOLDERS : SHARING_FOLDERS).find((folder) => file.startsWith(`${folder}/`))
}

/** Those likely to take long come first, so that none runs alone at the end. With --bail, the order is kept. */
function jobsOf(files: readonly string[]): Job[] {
  const processes = [...Map.groupBy(files, (file) => sharedFolderOf(file) ?? file)]
  if (!values.bail) processes.sort(([left], [right]) => Number(isSlow(right)) - Number(isSlow(left)))
  return processes.map(([name, together]) => ({ name, files: together }))
}

function startNode(args: readonly string[], mayBeKilled: boolean) {
  const child = spawn(process.execPath, args, {
    env: {
      // Without the cache, each test file spends over a second on stripping the types of the same modules.
      NODE_COMPILE_CACHE: join(modules, '.cache', 'milena-tests'),
      TAP_TIMEOUT: String(FILE_LIMIT_SECONDS),
      ...process.env,
    },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  // For a file that blocks its event loop, or does not end.
  const silence = setTimeout(() => child.kill('SIGKILL'), (FILE_LIMIT_SECONDS + 30) * 1000)
  child.stdout.on('data', () => silence.refresh())
  if (mayBeKilled) killable.add(child)
  child.on('close', () => {
    clearTimeout(silence)
    killable.delete(child)
  })
  return child
}

function printFailure(line: string): void {
  print(line)
  if (!values.bail) return
  hasBailed = true
  for (const child of killable) child.kill('SIGKILL')
}

/** Not through tap's runner, whose module hooks cost each file a third of a second. */
async function runFiles(name: string, files: readonly string[]): Promise<Counts> {
  const startMs = performance.now()
  const script = files.length === 1 ? files : ['test/run-together.ts', ...files]
  const isSimulated = name !== files[0]
  const child = startNode([...NODE_OPTIONS, ...(isSimulated ? SIMULATION_OPTIONS : []), ...script], isSimulated)
  let hasFailed = false
  const onFailure = (line: string) => {
    hasFailed ||= !(hasBailed && child.killed)
    if (hasFailed) printFailure(line)
  }
  const [counts, [code, signal]] = await Promise.all([report(name, child.stdout, onFailure), once(child, 'close')])
  if (hasBailed && child.killed) return { ...counts, failed: Number(hasFailed) }
  if (counts.failed > 0) return counts
  if (code === 0 && counts.passed > 0) {
    print(`ok ${name}  ${counts.passed} in ${secondsSince(startMs)} s`)
    return counts
  }
  printFailure(`FAILED ${name}: ${code === 0 ? 'it has no tests' : `it ended with ${signal ?? `exit code ${code}`}`}`)
  return { ...counts, failed: 1 }
}

/** Runs the first seeds of a campaign as areas.ts names it, or those from SEED on. */
async function runCampaign(campaign: string): Promise<Counts> {
  const startMs = performance.now()
  const { seeds, args } = argumentsOf(campaign, FIRST_SEED)
  const child = startNode(['--conditions=milena-source', ...SIMULATION_OPTIONS, ...args, '--bail'], true)
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
  if (hasBailed && child.killed) return { passed: 0, failed: 0, skipped: 0 }
  if (code === 0) print(`ok campaign ${campaign}  ${seeds} in ${secondsSince(startMs)} s`)
  else printFailure(`FAILED ${args.join(' ')}\n${output}`)
  return { passed: code === 0 ? seeds : 0, failed: Number(code !== 0), skipped: 0 }
}

/** Returns the counts, and the jobs that did not start. */
async function runJobs(jobs: readonly Job[], endMs: number): Promise<Counts & { readonly leftOut: readonly Job[] }> {
  const total = { passed: 0, failed: 0, skipped: 0 }
  const mayStart = () => !hasBailed && performance.now() < endMs
  const leftOut = await runWhile(mayStart, jobs, JOBS, async (job) => {
    const { passed, failed, skipped } = await ('files' in job
      ? runFiles(job.name, job.files)
      : runCampaign(job.campaign))
    total.passed += passed
    total.failed += failed
    total.skipped += skipped
  })
  return { ...total, leftOut }
}

/** The jobs for `--changed`, and the filter for the steps in .ci/ that the change can also affect. */
function planOfChange(revision: string | undefined): Plan {
  const changed = changedFiles(revision)
  const code = sourceFiles(['ts']).filter(({ path }) => path.startsWith('test/') || changed.includes(path))
  const selection = select(changed, code, changedLines(revision))
  const jobs = inOrder(selection, sharedFolderOf)
  print(`${changed.length} changed files select ${sizeOf(jobs)}`)
  return { jobs, filter: selection.steps.join('|') }
}

function sizeOf(jobs: readonly Job[]): string {
  const files = jobs.flatMap((job) => ('files' in job ? job.files : []))
  return `${files.length} test files and ${jobs.filter((job) => 'campaign' in job).length} campaigns`
}

function budgetSeconds(): number {
  if (!values.changed && values.budget !== undefined) throw new Error('--budget needs --changed')
  if (!values.changed || values.budget === 'none') return Number.POSITIVE_INFINITY
  const seconds = Number(values.budget ?? DEFAULT_BUDGET_SECONDS)
  if (!(seconds > 0)) throw new Error('--budget takes a positive number of seconds, or none')
  return seconds
}

function planOfNames(names: readonly string[]): Plan {
  const isPartial = names.length === 0 && process.platform === 'win32'
  if (isPartial) print('Windows runs only a part of the tests; use WSL 2 for all of them')
  const usual = isPartial ? testFiles(TESTS_ON_WINDOWS, 'test') : [...HIGH_RISK, ...testFiles(['test'], 'test')]
  const named = testFiles(names, '{test,slow}').filter((file) => !(values.remaining && usual.includes(file)))
  return { jobs: jobsOf(names.length === 0 ? usual : named), filter: '' }
}

process.chdir(root)
const start = performance.now()
if (values.remaining && positionals.length === 0) positionals.push('test')
if (values.changed && (values.remaining || positionals.length > 1)) throw new Error('--changed takes only a revision')
const budget = budgetSeconds()
let failed = 0
if (positionals.length === 0 && !values.changed) {
  // With several threads, the type checker works out the common types in each of them.
  const results = await Promise.all([
    check('types', 'typescript/bin/tsc', ['--singleThreaded']),
    check('types of the console', 'typescript/bin/tsc', ['--singleThreaded', '-p', 'console']),
    check('lint', '@biomejs/biome/bin/biome', ['check']),
  ])
  failed += results.filter((isOk) => !isOk).length
}
const { jobs, filter } = values.changed ? planOfChange(positionals[0]) : planOfNames(positionals)
if (jobs.length > 0) buildTapPlugins()
const { passed, leftOut, ...counts } = await runJobs(jobs, performance.now() + 1000 * budget)
failed += counts.failed
if (counts.skipped > 0) print(`${counts.skipped} skipped`)
if (leftOut.length > 0 && !hasBailed) {
  print(`the budget of ${budget} s has left out ${sizeOf(leftOut)}; pass --budget none, or run:`)
  for (const command of commandsFor(leftOut, testFiles(['test'], '{test,slow}'), FIRST_SEED)) print(`  ${command}`)
}
if (filter !== '') print(`the change can also affect these steps of .ci/run and .ci/release: '${filter}'`)
if (passed === 0) print('no test has passed')
print(`in ${secondsSince(start)} s`)
print(`${passed} passed, ${failed} failed`)
process.exitCode = failed > 0 || passed === 0 ? 1 : 0
