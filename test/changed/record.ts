// Records in coverage.txt which functions of the core each test file runs, and its CPU time. It needs a POSIX system.
//
//   node test/changed/record.ts                the test files that are not recorded yet
//   node test/changed/record.ts test/storage   these files or folders, whether they are recorded or not

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { files, root } from '../tidy/source-files.ts'
import { COVERAGE_PATH, formatCoverage, readCoverage } from './coverage.ts'
import { functionsByLine } from './functions.ts'
import type { Probed } from './probe.ts'

const SOURCE_FOLDERS = ['storage', 'broker/coordinator', 'broker/data', 'broker/delivery', 'broker/replication']
/** The tests of these folders, and of the source folders, are recorded by default. */
const FURTHER_TEST_FOLDERS = ['broker/api', 'broker/mirror', 'broker/tiering', 'service/queues']
/** A test file is ended after this time, so the record lacks what it runs later. */
const LIMIT_CPU_SECONDS = 8
/** The time that is recorded for a file that has reached the limit. */
const LONG_CPU_SECONDS = 32
const NODE_OPTIONS = [
  '--conditions=milena-source',
  '--import=./test/changed/probe.ts',
  '--import=./test/exact-arrays.ts',
  '--import=./test/uncaught-errors.ts',
]

const isWithin = (path: string, places: readonly string[]) =>
  places.some((place) => `${path}/`.startsWith(join(place, '/')))

/** Resolves to null if the test fails, since it may not have run all that it should. */
async function probe(test: string): Promise<Probed | null> {
  // A test that is ended leaves its files and processes behind, so it gets a folder and a process group of its own.
  const folder = mkdtempSync(join(tmpdir(), 'milena-record-'))
  const output = join(folder, 'probed.json')
  const child = spawn(process.execPath, [...NODE_OPTIONS, test], {
    cwd: root,
    env: {
      NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/milena-tests'),
      ...process.env,
      TAP_TIMEOUT: '600',
      TMPDIR: folder,
      PROBE_OUTPUT: output,
      PROBE_CPU_SECONDS: String(LIMIT_CPU_SECONDS),
    },
    detached: true,
    stdio: 'ignore',
  })
  const [code] = await once(child, 'exit')
  const probed: Probed | null = existsSync(output) ? JSON.parse(readFileSync(output, 'utf8')) : null
  rmSync(folder, { recursive: true, maxRetries: 3 })
  if (code === 0) return probed
  return code === null && probed !== null ? { ...probed, cpuSeconds: LONG_CPU_SECONDS } : null
}

const code = files(['ts'])
const tests = code.map(({ path }) => path).filter((path) => /\.(test|slow)\.ts$/.test(path))
const declared = new Map(
  code.flatMap(({ path, text }) => (isWithin(path, SOURCE_FOLDERS) ? [[path, new Set(functionsByLine(text))]] : [])),
)
const coverage = readCoverage()

/** Forgets the tests that `isKept` rejects, and the functions that no longer exist. */
function prune(isKept: (test: string) => boolean): void {
  for (const test of coverage.cpuSeconds.keys()) if (!isKept(test)) coverage.cpuSeconds.delete(test)
  for (const [source, functions] of coverage.sources) {
    for (const [name, runners] of functions) {
      functions.set(name, declared.get(source)?.has(name) ? runners.filter(isKept) : [])
    }
  }
}

function add(test: string, probed: Probed): void {
  // A power of two seldom changes with the load of the machine.
  coverage.cpuSeconds.set(test, Math.max(0.5, 2 ** Math.round(Math.log2(probed.cpuSeconds))))
  for (const [url, names] of Object.entries(probed.functions)) {
    const source = url.startsWith('file:') ? relative(root, fileURLToPath(url)) : url
    if (!declared.has(source)) continue
    const functions = coverage.sources.get(source) ?? new Map<string, string[]>()
    coverage.sources.set(source, functions)
    for (const name of new Set(names.map((name) => name.replace(/^[gs]et /, '')))) {
      if (name !== '' && declared.get(source)!.has(name)) functions.set(name, [...(functions.get(name) ?? []), test])
    }
  }
}

const places = process.argv.slice(2)
const usualPlaces = [...SOURCE_FOLDERS, ...FURTHER_TEST_FOLDERS].map((folder) => `test/${folder}`)
const chosen = tests.filter((test) =>
  places.length > 0 ? isWithin(test, places) : isWithin(test, usualPlaces) && !coverage.cpuSeconds.has(test),
)
if (places.length > 0 && chosen.length === 0) throw new Error(`there is no test file in ${places.join(', ')}`)
prune((test) => tests.includes(test) && !chosen.includes(test))
for (const test of chosen) {
  const probed = await probe(test)
  if (probed === null) process.exitCode = 1
  else add(test, probed)
  process.stdout.write(probed === null ? `FAILED ${test}\n` : `recorded ${test}\n`)
}
writeFileSync(COVERAGE_PATH, formatCoverage(coverage))
