#!/usr/bin/env node
// Where the process begins, and all that is asked of V8. Plain JavaScript, for what is run from source: to strip the
// types of a single file Node loads its whole TypeScript compiler (15 MB that stay, 50 ms); every other file comes out
// of the compile cache, which keeps it stripped and compiled. Where the cache is cold or cannot be written, the start
// takes longer, and nothing is said. `npm start` and the package run what build.mjs makes of it.
//
//   begin    nothing is optimised while modules load: the one thing that gets hot is Node's module loader, and for its
//            sake the optimising compilers would be paged in (7 MB that stay). One thread collects, also later: with
//            helpers each step lasts until the last of them has had its turn of a busy processor. Of 5,000 records a
//            second the slowest thousandth waited 13 ms with them, and waits 6 without; while ten thousand connect, 48
//            collections of the young generation take 150 and 247 ms in all, 163 and 390 with them
//   loaded   V8 optimises: an empty broker starts as fast and as small without, one with 5,000 partitions takes 2.9 s
//            instead of 6.7
//   settle   a second after the broker is up: the cache is written if it was cold, and the heap gets room to grow. With
//            V8's own 2 MB above what lives it would collect nine times in the first three seconds of load, and what no
//            collection found in use would be compiled anew. Of 5,000 records a second the slowest hundredth waits
//            6 ms instead of 9. A heap that is large gets less: that is looked at every second
//   collect  after the first second in which little was asked of the broker: what loading left behind is collected,
//            which also shrinks the young generation (8 MB). Again after such a second when the heap has grown since:
//            V8 keeps what a load has made it take (270 MB resident, 120 after). It takes 40 ms, in which nobody is
//            answered; under load V8 collects by itself, in steps
//
// The flags are those of Node 24. Node 22 has other defaults (Maglev is off) and keeps them.

import { executionAsyncResource } from 'node:async_hooks'
import module from 'node:module'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const SETTLE_AFTER_MS = 1_000
const GROWN_BY = 32 * 1024 * 1024
/** Of a second. */
const MAX_IDLE_UTILIZATION = 0.05
/** Not --no-parallel-marking: V8 ends the process over that one when it is set while it runs. */
const ONE_THREAD_COLLECTS = [
  '--no-parallel-scavenge',
  '--no-concurrent-marking',
  '--no-concurrent-sweeping',
  '--no-parallel-compaction',
  '--no-parallel-pointer-update',
]
/** Percent of what lived at the last collection, garbage included. */
const GROWTH = { ofSmallHeap: 200, ofLargeHeap: 50 }
/** Taken, not used: while 10,000 clients connect again and again a collection leaves 20 MB or 80, as it happens. */
const LARGE_HEAP_SIZE = 96 * 1024 * 1024
const nodeVersion = Number.parseInt(process.versions.node, 10)
const COMPILERS = nodeVersion >= 24 ? ['opt', 'maglev'] : []

/** Other commands leave V8's flags alone: after a change, Node's own modules are compiled without their cache. */
const isBroker = process.argv.includes('serve')
/** What was switched off on the command line stays off. */
const paused = COMPILERS.filter((compiler) => isBroker && !process.execArgv.includes(`--no-${compiler}`))

const keptAlive = []

function optimise(isOn) {
  for (const compiler of paused) setFlagsFromString(`--${isOn ? '' : 'no-'}${compiler}`)
}

function begin() {
  optimise(false)
  for (const flag of isBroker ? ONE_THREAD_COLLECTS : []) setFlagsFromString(flag)
  module.enableCompileCache()
  if (!isBroker) return
  // Before the pool is first used. Threads that wait for the device cost little (0.4 MB), and the more logs are
  // synced at once, the less each sync costs: docs/internals/decisions/group-commit.md.
  process.env.UV_THREADPOOL_SIZE ??= '64'
}

function settle() {
  module.flushCompileCache()
  setFlagsFromString('--no-flush-bytecode')
  keepNextTickHiddenClass()
  fitGrowth()
  collectWhenIdle()
}

/**
 * `collect` drops the hidden classes of which no object is alive. If that of process.nextTick's queue entries goes, V8
 * creates them by its generic path from then on: 400 ns instead of 90, several times for each HTTP request.
 */
function keepNextTickHiddenClass() {
  process.nextTick(() => keptAlive.push(executionAsyncResource()))
}

function fitGrowth(before = 0) {
  const percent = heapSize() < LARGE_HEAP_SIZE ? GROWTH.ofSmallHeap : GROWTH.ofLargeHeap
  if (percent !== before) setFlagsFromString(`--heap-growing-percent=${percent}`)
  setTimeout(fitGrowth, SETTLE_AFTER_MS, percent).unref()
}

function collectWhenIdle(collectFrom = 0) {
  const before = performance.eventLoopUtilization()
  const look = () => {
    const isIdle = performance.eventLoopUtilization(before).utilization < MAX_IDLE_UTILIZATION
    if (!isIdle || heapSize() < collectFrom) return collectWhenIdle(collectFrom)
    collect()
    collectWhenIdle(heapSize() + GROWN_BY)
  }
  setTimeout(look, SETTLE_AFTER_MS).unref()
}

const heapSize = () => getHeapStatistics().total_heap_size

function collect() {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  setFlagsFromString('--no-expose-gc')
}

// As `engines` of package.json says; of 23 the first releases lack something too. Named imports of what Node lacks
// would end in a SyntaxError.
const [major, minor] = process.versions.node.split('.').map(Number)
if (major < 22 || minor < { 22: 18, 23: 8 }[major]) {
  process.stderr.write(
    `milena: Node 22.18 or later is required (on Node 23: 23.8 or later), but this is ${process.version}\n`,
  )
  process.exit(2)
}
begin()
const { run } = await import('./command.ts')
const whenUp = () => setTimeout(settle, SETTLE_AFTER_MS).unref()
process.exitCode = await run(process.argv.slice(2), { whenLoaded: () => optimise(true), whenUp })
