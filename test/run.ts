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

/** The quick files within each folder that this matches share a process, so the broker is loaded and optimized once. */
const SHARING_FOLDER = /^test\/(broker\/[^/]+|client|service|sim|storage)(?=\/.*\.test\.ts$)/
/** The signs of a file that uses the real machine, or changes the process or tap's root test. */
const NEEDS_OWN_PROCESS =
  /host\/real\/|'node:(child_process|module|net|tls|https?)'|process\.(?!env\['SEED)|^t\.(?!test|setTimeout)/m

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
function check(name: string, script: string, args: readonly string[]): boolean {
  const result = spawnSync(process.execPath, [join(modules, script), ...args], { cwd: root, encoding: 'utf8' })
  if (result.status === 0) {
    print(`ok ${name}`)
    return true
  }
  print(`FAILED ${name}\n${result.stdout}${result.stderr}`)
  return false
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
    const folder = SHARING_FOLDER.exec(file)?.[0]
    return folder === undefined || NEEDS_OWN_PROCESS.test(readFileSync(file, 'utf8')) ? file : folder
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
    // For a file that blocks its event loop, or does not end.
    timeout: (FILE_LIMIT_SECONDS + 30) * 1000,
    killSignal: 'SIGKILL',
  })
  const [counts, [code, signal]] = await Promise.all([report(name, child.stdout, print), once(child, 'close')])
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
  if (!check('types', 'typescript/bin/tsc', [])) failed++
  if (!check('types of the console', 'typescript/bin/tsc', ['-p', 'console'])) failed++
  if (!check('lint', '@biomejs/biome/bin/biome', ['check'])) failed++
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
