// Damage cuts a segment that has just been compacted, and the missing records come back as they were first written.
// Wherever the start is interrupted, the cleaner must compact them again, or a value would outlive its tombstone.

import assert from 'node:assert/strict'
import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { LOG_SUFFIX, segmentFileName } from '../../../storage/file-names.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { STRAY_NOTE } from '../../../storage/set-aside/stray-log.ts'
import { atEveryCall } from '../../sim/every-call.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { CLEANER, DIRECTORY, readAllOffsets, TOPIC_ID } from '../logs.ts'

const KEYS = ['kept', 'a', 'a', 'b', 'after the compaction']
const CLEANED_OFFSET = 4
// The journal is erased when the replaced segment is deleted.
const CONFIG = { ...defaultLogConfig, cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0, fileDeleteDelayMs: 60_000 }
// A failed fsync is left out, because it loses the records that have come back.
const EXTENT = { kinds: ['powerFailure', 'kill', 'fullDisk'], draws: 1, maxDoubleCases: 30 }

class Machine {
  constructor(seed, journalSize) {
    this.simulation = simulate(seed)
    this.node = this.simulation.node('a')
    this.storage = { journalSize, journalAfterSyncs: 0 }
  }

  openDirectory() {
    this.environment = createStorageEnvironment(this.node.restart(), this.storage)
    this.directory = LogDirectory.open({ environment: this.environment, path: '/data', nodeId: 1, clusterId: null })
  }

  async start(fetchedEndOffset = 0) {
    this.openDirectory()
    runBlocking(this.directory.takingBack('topic', TOPIC_ID, 0, CONFIG))
    const log = this.directory.openLog('topic', TOPIC_ID, 0, CONFIG)
    log.listener = { onWritten() {}, onDurable() {}, onFailed() {} }
    this.log = log
    await this.fillTo(fetchedEndOffset)
    await this.simulation.complete(this.directory.whenRecovered())
  }

  /** Appends the records that the log lacks, as a follower would get them from a leader that has not compacted yet. */
  async fillTo(endOffset) {
    for (const key of KEYS.slice(this.log.logEndOffset, endOffset)) {
      const records = [{ key: Buffer.from(key), value: new Uint8Array(10) }]
      if (this.log.append(buildBatch({ timestamp: 1_767_225_600_000, records }), 1, 'client').errorCode !== 0) break
    }
    this.log.requestSync()
    await this.simulation.run(1000)
  }

  async compact() {
    const { log, simulation, directory } = this
    log.roll()
    log.requestSync()
    await simulation.run(100)
    log.updateHighWatermark(log.logEndOffset)
    directory.checkpoint()
    const cleaner = new LogCleaner(this.environment, [directory], () => CLEANER)
    while ((await simulation.complete(cleaner.clean())) > 0);
    await simulation.run(100)
  }
}

/** Returns a stopped machine whose log has only its first record left, or no segment. */
async function damagedMachine(seed, { journalSize, losesAll }) {
  const machine = new Machine(seed, journalSize)
  await machine.start()
  await machine.fillTo(1)
  const { size } = machine.log.segments[0]
  await machine.fillTo(CLEANED_OFFSET)
  await machine.compact()
  assert.deepEqual(readAllOffsets(machine.log), [0, 2, 3])
  await machine.fillTo(KEYS.length)
  machine.directory.checkpoint()
  machine.node.crash()
  const disk = new StoppedDisk(machine.node)
  const first = `${DIRECTORY}/${segmentFileName(0, LOG_SUFFIX)}`
  disk.write(first, disk.read(first).subarray(0, size))
  for (const name of machine.node.disk.names(DIRECTORY)) {
    if (name.startsWith(losesAll ? '0' : segmentFileName(CLEANED_OFFSET, ''))) disk.remove(`${DIRECTORY}/${name}`)
  }
  return machine
}

/** The note of a stray log is not fsynced, so it is written once more here: no fault of the test may take it. */
async function makeStray(machine) {
  machine.openDirectory()
  machine.directory.markStray('topic', 0, { mayReturn: true })
  await machine.simulation.complete(machine.directory.whenRecovered())
  await machine.simulation.run(100)
  machine.node.kill()
  const disk = new StoppedDisk(machine.node)
  const note = disk.files('/data').find((path) => path.endsWith(`/${STRAY_NOTE}`))
  disk.write(note, disk.read(note))
}

function refill({ isStray = false, isFetched = false, ...damage }) {
  async function prepare(seed) {
    const machine = await damagedMachine(seed, damage)
    if (isStray) await makeStray(machine)
    const start = () => machine.start(isFetched ? KEYS.length : 0)
    async function check() {
      await machine.compact()
      assert.deepEqual(readAllOffsets(machine.log), [0, 2, 3, 4])
    }
    return { simulation: machine.simulation, node: machine.node, operate: start, recover: start, check }
  }
  return { name: 'refill', prepare }
}

const FROM_STRAY_LOG = refill({ journalSize: 1 << 20, isStray: true })
const SCENARIOS = {
  'the journal': refill({ journalSize: 1 << 20 }),
  'the journal entries of a stray log': FROM_STRAY_LOG,
  'a leader': refill({ journalSize: 0, isFetched: true, losesAll: true }),
}

t.test('records that the journal replays below the recovery point are durable only after an fsync', async (t) => {
  const machine = await damagedMachine(1, { journalSize: 1 << 20, losesAll: false })
  for (const start of ['first', 'after a kill']) {
    machine.openDirectory()
    const log = machine.directory.openLog('topic', TOPIC_ID, 0, CONFIG)
    t.same([log.durableEndOffset <= 1, log.recoveryPoint <= 1, log.logEndOffset], [true, true, KEYS.length], start)
  }
  await machine.simulation.complete(machine.directory.whenRecovered())
  t.equal(machine.directory.log('topic', 0).durableEndOffset, KEYS.length)
})

for (const [source, scenario] of Object.entries(SCENARIOS)) {
  await t.test(`records that come back from ${source} are compacted again`, async (t) => {
    const { calls, cases } = await atEveryCall(scenario, EXTENT)
    t.ok(cases > calls, `${cases} cases at ${calls} disk calls`)
  })
}

await t.test("a power failure after a kill does not bring back the stray log's former note", async (t) => {
  const isTarget = (operation, path) => operation === 'sync' && path.includes('-stray')
  const { calls, cases } = await atEveryCall({ ...FROM_STRAY_LOG, isTarget }, { kinds: ['kill', 'powerFailure'] })
  t.ok(cases > calls, `${cases} cases at ${calls} disk calls`)
})

await t.test('a stray log without damage keeps its cleaned offset when the journal completes it', async (t) => {
  const machine = new Machine(1, 1 << 20)
  await machine.start()
  await machine.fillTo(1)
  await machine.fillTo(CLEANED_OFFSET)
  await machine.compact()
  machine.directory.checkpoint()
  await machine.fillTo(KEYS.length)
  machine.node.crash()
  new StoppedDisk(machine.node).write(`${DIRECTORY}/${segmentFileName(CLEANED_OFFSET, LOG_SUFFIX)}`, '')
  await makeStray(machine)
  await machine.start()
  t.match(machine.log, { logEndOffset: KEYS.length, cleanedOffset: CLEANED_OFFSET })
})
