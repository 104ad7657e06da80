#!/usr/bin/env node
// The entry point of the `milena` command, which alone decides whether V8's flags are set. `npm start` and the package
// run the bundle that scripts/build.mjs makes of it.
//
// This file is plain JavaScript for the sake of runs from the source. To strip the types of even one file, Node loads
// its TypeScript compiler (15 MB, 50 ms). All later files come stripped from the compile cache, which this file
// enables. If the cache is cold or cannot be written, the start is only slower.
//
// A broker's process goes through four phases:
//
//   begin    The optimising compilers are off while modules load. Only Node's module loader would get hot, and they
//            would take 7 MB for it. Garbage collection uses one thread from here on, because parallel collection
//            waits for helper threads that have no free core. At 5,000 records per second, this lowers the p99.9
//            latency from 13 ms to 6 ms.
//   loaded   The optimising compilers are on again. A broker with 5,000 partitions then starts in 2.9 s, not 6.7 s.
//   settle   One second after the broker is up, the compile cache is written and the heap gets room to grow. With V8's
//            default of 2 MB, the first three seconds of load cause nine collections, which also discard bytecode. At
//            5,000 records per second, the room lowers the p99 latency from 9 ms to 6 ms. A large heap gets less room.
//   collect  After the first idle second, a full collection frees what loading left behind (8 MB). It is repeated
//            after an idle minute if the heap has grown, because V8 keeps the memory of a past load (270 MB resident
//            before, 120 MB after). It blocks requests for 40 ms, and the next seconds of load take twice the CPU time,
//            so it runs neither under load nor in a short pause between two bursts.
//
// Node warns that a flag which changes while V8 runs may crash it. So on a V8 that TESTED_V8 does not list, no flag is
// set and no collection is forced.

import { executionAsyncResource } from 'node:async_hooks'
import module from 'node:module'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const SETTLE_AFTER_MS = 1_000
const EXIT_AFTER_MS = 1_000
const GROWN_BY = 32 * 1024 * 1024
/** A second counts as idle if the event loop was busy for less than this share of it. */
const MAX_IDLE_UTILIZATION = 0.05
const IDLE_SECONDS_AFTER_LOAD = 60
/** A second that is busier than this begins the idle minute anew. Periodic work stays below it. */
const MIN_LOAD_UTILIZATION = 0.5
/** Not --no-parallel-marking: V8 ends the process over that one when it is set while it runs. */
const ONE_THREAD_COLLECTS = [
  '--no-parallel-scavenge',
  '--no-concurrent-marking',
  '--no-concurrent-sweeping',
  '--no-parallel-compaction',
  '--no-parallel-pointer-update',
]
/** How far the heap may grow before the next collection, in percent of its size after the last one. */
const GROWTH = { ofSmallHeap: 200, ofLargeHeap: 50 }
/** Compared with the allocated size. The used size varies from 20 to 80 MB while 10,000 clients reconnect. */
const LARGE_HEAP_SIZE = 96 * 1024 * 1024
/** The versions on which test/platforms/node-versions.ts has passed with the flags, and the compilers to pause. */
const TESTED_V8 = new Map([
  ['14.6', ['opt', 'maglev']], // Node 26
])
const compilers = TESTED_V8.get(process.versions.v8.split('.', 2).join('.'))

/** Other commands leave V8's flags alone: after a change, Node's own modules are compiled without their cache. */
const isBroker = process.argv.includes('serve')
const setsFlags = isBroker && compilers !== undefined
/** What was switched off on the command line stays off. */
const paused = setsFlags ? compilers.filter((compiler) => !process.execArgv.includes(`--no-${compiler}`)) : []

const keptAlive = []

function optimise(isOn) {
  for (const compiler of paused) setFlagsFromString(`--${isOn ? '' : 'no-'}${compiler}`)
}

function begin() {
  optimise(false)
  for (const flag of setsFlags ? ONE_THREAD_COLLECTS : []) setFlagsFromString(flag)
  // The objects of a request survive scavenges while it waits for an fsync, so V8 would allocate their kind in the old
  // generation from then on. That triples the full collections, and adds a quarter to the CPU time of a queue's job.
  if (setsFlags) setFlagsFromString('--no-allocation-site-pretenuring')
  // `serve --check` promises to write nothing.
  if (!process.argv.includes('--check')) module.enableCompileCache()
  if (!isBroker) return
  // Before the pool is first used. Threads that wait for the device cost little (0.4 MB), and the more logs are
  // synced at once, the less each sync costs: docs/internals/decisions/group-commit.md.
  process.env.UV_THREADPOOL_SIZE ??= '64'
}

function settle() {
  module.flushCompileCache()
  keepNextTickHiddenClass()
  if (!setsFlags) return
  setFlagsFromString('--no-flush-bytecode')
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

function collectWhenIdle(collectFrom = 0, idleSeconds = 0) {
  const before = performance.eventLoopUtilization()
  const look = () => {
    const { utilization } = performance.eventLoopUtilization(before)
    if (utilization > MIN_LOAD_UTILIZATION) return collectWhenIdle(collectFrom)
    if (utilization >= MAX_IDLE_UTILIZATION) return collectWhenIdle(collectFrom, idleSeconds)
    const isDue = collectFrom === 0 || (idleSeconds >= IDLE_SECONDS_AFTER_LOAD && heapSize() >= collectFrom)
    if (!isDue) return collectWhenIdle(collectFrom, idleSeconds + 1)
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

// As `engines` of package.json says. Named imports of what Node lacks would end in a SyntaxError.
const [major, minor] = process.versions.node.split('.').map(Number)
if (major < 26 || (major === 26 && minor < 14)) {
  process.stderr.write(`milena: Node 26.14 or later is required, but this is ${process.version}\n`)
  process.exit(2)
}
begin()
const { run } = await import('./command.ts')
const whenUp = () => setTimeout(settle, SETTLE_AFTER_MS).unref()
const setV8Flag = setsFlags ? setFlagsFromString : null
process.exitCode = await run(process.argv.slice(2), { whenLoaded: () => optimise(true), whenUp, setV8Flag })
// An attempt to connect to a dead machine keeps the process alive for up to two minutes, which is longer than systemd
// or Kubernetes waits for a stopped node.
setTimeout(() => process.exit(), EXIT_AFTER_MS).unref()
