import t from 'tap'
import { SimulatedDisk } from '../../host/simulated/disk.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { windowsDisk } from '../../host/windows-disk.ts'

function setUp() {
  const simulation = simulate(1)
  const { timers } = simulation.node('a').host
  const medium = new SimulatedDisk(new SeededRandom(1), { hasWindowsRules: true })
  const bare = medium.session((_delayMs, run) => timers.after(1, run))
  const pausesMs: number[] = []
  bare.makeDirectory('/log')
  return { simulation, medium, bare, pausesMs, disk: windowsDisk(bare, timers, (ms) => pausesMs.push(ms)) }
}

t.test('Windows refuses to rename a directory until the fsync of a closed file in it has ended', async (t) => {
  const { simulation, bare } = setUp()
  const file = bare.open('/log/a', 'write')
  file.sync(() => {})
  file.close()
  t.throws(() => bare.rename('/log', '/gone'), { reason: 'denied' })
  await simulation.run(10)
  t.doesNotThrow(() => bare.rename('/log', '/gone'))
})

t.test('a close runs the calls that are left, and their callbacks follow later', async (t) => {
  const { simulation, disk, pausesMs } = setUp()
  const file = disk.open('/log/a', 'write')
  const results: unknown[] = []
  const target = new Uint8Array(8)
  file.write([Uint8Array.of(1, 2, 3)], 0, (error) => results.push(['write', error]))
  file.truncateLater(2, (error) => results.push(['truncate', error]))
  file.sync((error) => results.push(['sync', error]))
  file.read(target, 0, (error, size) => results.push([[...target.subarray(0, size)], error]))
  file.close()
  disk.rename('/log', '/gone')
  t.same([results, pausesMs], [[], []])
  await simulation.run(10)
  t.same(results, [
    ['write', null],
    ['truncate', null],
    ['sync', null],
    [[1, 2], null],
  ])
  t.throws(() => file.sync(() => {}), /used after its close/)
})

t.test('a failed fsync reaches its callback, and later calls still run', async (t) => {
  const { simulation, medium, disk } = setUp()
  const file = disk.open('/log/a', 'write')
  medium.fault = (operation) => (operation === 'sync' ? 'failed' : null)
  const reasons: unknown[] = []
  file.sync((error) => reasons.push(error?.reason))
  file.write([Uint8Array.of(1)], 0, (error) => reasons.push(error))
  await simulation.run(10)
  t.same(reasons, ['failed', null])
})

t.test('a call that a virus scanner blocks is repeated, for two seconds at most', async (t) => {
  const { medium, disk, pausesMs } = setUp()
  medium.fault = () => (pausesMs.length < 3 ? 'denied' : null)
  disk.rename('/log', '/moved')
  t.same([medium.names('/'), pausesMs.splice(0)], [['moved'], [1, 4, 15]])
  medium.fault = () => 'failed'
  t.throws(() => disk.removeDirectory('/moved'), { reason: 'failed' })
  t.equal(
    pausesMs.splice(0).reduce((sum, ms) => sum + ms),
    2000,
  )
  medium.fault = null
  t.throws(() => disk.rename('/missing', '/other'), { reason: 'missing' })
  t.same(pausesMs, [])
})
