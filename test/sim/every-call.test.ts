import { strict as assert } from 'node:assert'
import t from 'tap'
import { awaitIo } from '../../host/disk.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { writeFile } from '../../storage/checkpoint.ts'
import { SimulatedCluster } from '../harness/cluster.ts'
import { atEveryCall, type Scenario } from './every-call.ts'

/** Replaces a file in two steps. A recovery that finds the finished copy renames it. */
function replacement({ syncsCopy = true, recoversSafely = true }): Scenario {
  return {
    name: 'replacement',
    async prepare(seed) {
      const simulation = simulate(seed)
      const node = simulation.node('a')
      writeFile(node.host.disk, '/data/file', 'old', true)
      node.host.disk.syncDirectory('/data')
      const replace = async ({ disk } = node.host) => {
        writeFile(disk, '/data/partial', 'new', syncsCopy)
        disk.rename('/data/partial', '/data/copy')
        await awaitIo((done) => disk.syncDirectoryLater('/data', done))
        disk.rename('/data/copy', '/data/file')
      }
      const recover = async ({ disk } = node.restart()) => {
        if (!disk.exists('/data/copy')) return
        if (recoversSafely) return disk.rename('/data/copy', '/data/file')
        disk.remove('/data/copy')
        writeFile(disk, '/data/file', 'new', true)
      }
      const check = () => assert.match(Buffer.from(node.disk.bytes('/data/file')).toString(), /^(old|new)$/)
      return { simulation, node, operate: () => simulation.complete(replace()), recover, check }
    },
  }
}

t.test('a correct operation passes every case', async (t) => {
  const { calls, cases } = await atEveryCall(replacement({}))
  t.ok(cases > 5 * calls, `${cases} cases for ${calls} calls`)
})

t.test('a missing fsync fails a case, which is named with its seed and its call', async (t) => {
  const failure = /SEED=\d+ CASE='replacement:\w+\.\d@\d+' \(\w+ (at \w+ \/data|after the last call)/
  await t.rejects(atEveryCall(replacement({ syncsCopy: false })), failure)
})

t.test('a recovery that must not be interrupted fails a case with two faults', async (t) => {
  await t.rejects(atEveryCall(replacement({ recoversSafely: false })), /, then /)
})

t.test('a whole broker can be ended in the middle of a disk call', async (t) => {
  const scenario: Scenario = {
    name: 'stop',
    async prepare(seed) {
      const cluster = new SimulatedCluster({ 'log.dirs': '/data/a,/data/b' }, seed)
      await cluster.start(1)
      return {
        simulation: cluster.simulation,
        node: cluster.node(1),
        operate: () => cluster.stop(1),
        recover: () => cluster.start(1),
        check: () => cluster.stop(1),
      }
    },
  }
  const extent = { kinds: ['powerFailure', 'kill'], maxSingleCases: 2, maxDoubleCases: 2 } as const
  t.equal((await atEveryCall(scenario, extent)).cases, 4)
})
