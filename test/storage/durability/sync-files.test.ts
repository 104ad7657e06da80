import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { syncFiles } from '../../../storage/durability/sync-files.ts'
import { seed } from '../../host/implementations.ts'

function setUp(count: number) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  node.host.disk.makeDirectory('/data')
  const paths = Array.from({ length: count }, (_, index) => `/data/${index}`)
  const failed: string[] = []
  const sync = () => simulation.complete(syncFiles(node.host.disk, paths, (path) => failed.push(path)))
  return { disk: node.disk, paths, failed, sync }
}

for (const reason of ['failed', 'exhausted'] as const) {
  t.test(`20,000 opens that fail as '${reason}' are each reported once, without a stack overflow`, async (t) => {
    const { disk, paths, failed, sync } = setUp(20_000)
    disk.fault = (operation) => (operation === 'open' ? reason : null)
    t.equal(await sync(), false)
    t.equal(failed.join(), paths.join())
  })
}

t.test('an open that lacks a descriptor beside other syncs is retried, and every file is synced', async (t) => {
  const { disk, paths, failed, sync } = setUp(200)
  const synced: string[] = []
  let openCount = 0
  disk.fault = (operation, path) => {
    if (operation === 'sync') synced.push(path)
    return operation === 'open' && ++openCount > 5 && openCount < 9 ? 'exhausted' : null
  }
  t.equal(await sync(), true)
  t.strictSame(failed, [])
  t.strictSame(synced.toSorted(), paths.toSorted())
})
