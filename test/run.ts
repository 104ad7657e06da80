// `npm test`: types, lint, then the test files. The last line is `N passed, N failed`; the exit code is 1
// when something failed, types and lint included, or when no test ran.
//
//   npm test                            every *.test.ts, and the *.slow.ts in HIGH_RISK
//   npm test -- test/host               only these files or folders, *.slow.ts included, without types and lint
//   npm test -- --remaining test/host   only those of them that `npm test` leaves out
//   SEED=7 npm test -- test/host/…      replays a random test
//   JOBS=1 npm test                     runs one file at a time
//
// Tools are started by the Node that runs this file, from their JavaScript: no shell, no npm, the same on every system.

import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { type Counts, report } from './report.ts'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const modules = join(root, 'node_modules')
const tapScript = join(modules, 'tap/dist/esm/run.mjs')
/** One more than the cores of the smallest machine, because tests of real clients mostly wait. */
const JOBS = Number(process.env['JOBS'] ?? 3)
const FILE_LIMIT_SECONDS = 600
const NODE_OPTIONS = [
  '--conditions=milena-source',
  '--import=./test/exact-arrays.ts',
  '--import=./test/uncaught-errors.ts',
  // kafkajs sets timers in the past, on which Node comments.
  '--disable-warning=TimeoutNegativeWarning',
]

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
  ...['test/broker/controller', 'test/broker/replication', 'test/broker/tiering'],
  ...['test/service/queues', 'test/storage'],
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

const print = (line: string) => process.stdout.write(`${line}\n`)

/** Silent when it succeeds. */
async function check(name: string, script: string, args: readonly string[]): Promise<boolean> {
  const child = spawn(process.execPath, [join(modules, script), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  print(code === 0 ? `ok ${name}` : `FAILED ${name}\n${stdout}${stderr}`)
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

/** The files of each process, by its name. Those likely to take long come first, so that none runs alone at the end. */
function processesOf(files: readonly string[]): [name: string, files: string[]][] {
  const processes = Map.groupBy(files, (file) => {
    const folders = file.endsWith('.test.ts') ? SHARING_FOLDERS : SHARING_SLOW_FOLDERS
    const folder = folders.find((one) => file.startsWith(`${one}/`))
    const source = readFileSync(file, 'utf8')
    return folder === undefined || NEEDS_OWN_PROCESS.some((sign) => sign.test(source)) ? file : folder
  })
  const isLong = (name: string) => Number(!name.endsWith('.test.ts'))
  return [...processes].sort(([left], [right]) => isLong(right) - isLong(left))
}

/** Not through tap's runner, whose module hooks cost each file a third of a second. */
async function runProcess(name: string, files: readonly string[]): Promise<Counts> {
  const startMs = performance.now()
  const script = files.length === 1 ? files : ['test/run-together.ts', ...files]
  const child = spawn(process.execPath, [...NODE_OPTIONS, ...script], {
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
  const [counts, [code, signal]] = await Promise.all([report(name, child.stdout, print), once(child, 'close')])
  clearTimeout(silence)
  if (counts.failed > 0) return counts
  if (code === 0 && counts.passed > 0) {
    print(`ok ${name}  ${counts.passed} in ${((performance.now() - startMs) / 1000).toFixed(1)} s`)
    return counts
  }
  print(`FAILED ${name}: ${code === 0 ? 'it has no tests' : `it ended with ${signal ?? `exit code ${code}`}`}`)
  return { ...counts, failed: 1 }
}

async function runFiles(files: readonly string[]): Promise<Counts> {
  const total = { passed: 0, failed: 0, skipped: 0 }
  const waiting = processesOf(files).values()
  const work = async (): Promise<void> => {
    for (const [name, together] of waiting) {
      const { passed, failed, skipped } = await runProcess(name, together)
      total.passed += passed
      total.failed += failed
      total.skipped += skipped
    }
  }
  await Promise.all(Array.from({ length: JOBS }, work))
  return total
}

process.chdir(root)
const start = performance.now()
const options = { remaining: { type: 'boolean', default: false } } as const
const { values, positionals: names } = parseArgs({ options, allowPositionals: true })
if (values.remaining && names.length === 0) names.push('test')
let failed = 0
if (names.length === 0) {
  // With several threads, the type checker works out the common types in each of them.
  const results = await Promise.all([
    check('types', 'typescript/bin/tsc', ['--singleThreaded']),
    check('types of the console', 'typescript/bin/tsc', ['--singleThreaded', '-p', 'console']),
    check('lint', '@biomejs/biome/bin/biome', ['check']),
  ])
  failed += results.filter((isOk) => !isOk).length
}
const isPartial = names.length === 0 && process.platform === 'win32'
if (isPartial) print('Windows runs only a part of the tests; use WSL 2 for all of them')
const usualFiles = isPartial ? testFiles(TESTS_ON_WINDOWS, 'test') : [...HIGH_RISK, ...testFiles(['test'], 'test')]
const namedFiles = testFiles(names, '{test,slow}').filter((file) => !(values.remaining && usualFiles.includes(file)))
const files = names.length === 0 ? usualFiles : namedFiles
let passed = 0
if (files.length > 0) {
  buildTapPlugins()
  const counts = await runFiles(files)
  passed = counts.passed
  failed += counts.failed
  if (counts.skipped > 0) print(`${counts.skipped} skipped`)
}
if (passed === 0) print('no test has passed')
print(`in ${((performance.now() - start) / 1000).toFixed(0)} s`)
print(`${passed} passed, ${failed} failed`)
process.exitCode = failed > 0 || passed === 0 ? 1 : 0
