// When a fetch has enough, and what it does when a read has brought nothing.

import t, { type Test } from 'tap'
import { DelayedFetch } from '../../../../broker/data/fetch/delayed-fetch.ts'
import type { FetchLimits } from '../../../../broker/data/fetch/fetch-limits.ts'
import { FetchTarget } from '../../../../broker/data/fetch/fetch-target.ts'
import { Deadlines } from '../../../../broker/replication/waiting/deadlines.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { createStorageEnvironment } from '../../../../storage/environment.ts'
import { Log } from '../../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../../storage/log/log-config.ts'
import { batch } from '../../../harness/log-dirs.ts'
import { seed } from '../../../host/implementations.ts'
import { resign, soleReplica } from '../../replication/sole-replica.ts'

/** Of a batch with a record of so many bytes. */
const sizeOf = (size: number): number => batch('x'.repeat(size)).length
const plenty = { grant: (wanted: number) => wanted, release: () => {} }

/** Partitions without a tail in memory, each with batches of a record of so many bytes. */
async function world(_t: Test, ...sizes: readonly (readonly number[])[]) {
  const simulation = simulate(seed)
  const node = simulation.node('broker')
  const environment = createStorageEnvironment(node.host, { tailCacheSize: 0 })
  const logs: Log[] = []
  const partitions = sizes.map((batches, index) => {
    const directory = `/data/t-${index}`
    const log = Log.open({ environment, directory, topic: 't', partition: index, config: defaultLogConfig })
    const partition = soleReplica(node.host.clock, log, 0)
    logs.push(log)
    for (const size of batches) partition.appendAsLeader(batch('x'.repeat(size)), 'client', 1)
    return partition
  })
  await simulation.run(100)
  const deadlines = new Deadlines(node.host)
  /** Bytes of each partition, once they are answered. */
  const fetch = (minSize: number, maxSize: number) => {
    const targets = partitions.map((partition) => {
      return Object.assign(new FetchTarget('t', '', partition.index), { partition, fetchOffset: 0, maxSize })
    })
    const response: { sizes: number[] | null; errorCodes: number[] } = { sizes: null, errorCodes: [] }
    const limits: FetchLimits = {
      reader: 'consumer',
      minSize,
      maxSize: 50_000_000,
      maxWaitMs: 10_000,
      readCommitted: false,
    }
    new DelayedFetch(targets, limits, deadlines, plenty, () => {
      response.sizes = targets.map(({ recordsSize }) => recordsSize)
      response.errorCodes = targets.map(({ errorCode }) => errorCode)
    }).start()
    return response
  }
  return { logs, simulation, node, partitions, fetch }
}

t.test('a first batch larger than its limit takes nothing away from what there is', async (t) => {
  const { simulation, fetch } = await world(t, [1500, 1500], [300])
  const response = fetch(1800, 1000)
  await simulation.run(100)
  t.same(response.sizes, [sizeOf(1500), sizeOf(300)])
})

t.test('a batch that did not fit in counts for a fetch that waits for more', async (t) => {
  const { simulation, partitions, fetch } = await world(t, [600, 600], [])
  const response = fetch(1500, 1000)
  await simulation.run(100)
  t.equal(response.sizes, null)
  partitions[1]!.appendAsLeader(batch('x'.repeat(600)), 'client', 1)
  await simulation.run(100)
  await simulation.run(100)
  t.same(response.sizes, [sizeOf(600), sizeOf(600)])
})

t.test('a read that a failed write overtakes is done again', async (t) => {
  const { simulation, node, partitions, fetch } = await world(t, [600])
  const response = fetch(1, 1000)
  node.disk.fault = (operation) => (operation === 'write' ? 'full' : null)
  partitions[0]!.appendAsLeader(batch('lost'), 'client', 1)
  await simulation.run(1000)
  t.same(response.sizes, [sizeOf(600)])
  t.equal(partitions[0]!.log.logEndOffset, 1)
})

// Known trap 12.
t.test('a fetch that a limit stops does not go on with what fits in of the next segment', async (t) => {
  const { logs, simulation, partitions, fetch } = await world(t, [600, 600])
  logs[0]!.roll()
  partitions[0]!.appendAsLeader(batch('x'), 'client', 1)
  await simulation.run(100)
  const response = fetch(5000, 1000)
  await simulation.run(100)
  t.same(response.sizes, [sizeOf(600)])
})

// Known trap 16.
t.test('a fetch that waits is told that the partition is led elsewhere', async (t) => {
  const { simulation, partitions, fetch } = await world(t, [])
  const response = fetch(1, 1000)
  await simulation.run(100)
  t.equal(response.sizes, null)
  resign(partitions[0]!)
  await simulation.run(100)
  t.same(response.errorCodes, [ErrorCode.NOT_LEADER_OR_FOLLOWER])
})
