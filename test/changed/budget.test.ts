import t from 'tap'
import { SEED_COUNTS } from './areas.ts'
import { commandsFor, inOrder, type Job, runWhile } from './budget.ts'

const NOTHING = { nearest: [], near: [], others: [], campaigns: [], steps: [] }
const alone = (file: string): Job => ({ name: file, files: [file] })
const namesOf = (jobs: readonly Job[]) => jobs.map((job) => ('files' in job ? job.files.join() : job.campaign))

t.test('the nearest files keep their order, other quick ones precede slow ones, and campaigns alternate', async (t) => {
  const selection = {
    ...NOTHING,
    nearest: ['a.slow.ts', 'a.test.ts', 'e.slow.ts', 'e.test.ts'],
    near: ['b.slow.ts', 'c.slow.ts', 'b.test.ts', 'c.test.ts'],
    others: ['d.slow.ts', 'd.test.ts'],
    campaigns: ['log', 'swap', 'txn'],
  }
  t.strictSame(namesOf(inOrder(selection, () => 'shared')), [
    ...['a.slow.ts', 'a.test.ts,e.test.ts', 'e.slow.ts', 'b.test.ts,c.test.ts'],
    ...['b.slow.ts', 'log', 'c.slow.ts', 'swap', 'txn', 'd.test.ts', 'd.slow.ts'],
  ])
})

t.test('a large folder is divided among several processes, so that the budget can end between them', async (t) => {
  const near = Array.from({ length: 23 }, (_, index) => `${index}.test.ts`)
  const parts = [near.slice(0, 10), near.slice(10, 20), near.slice(20)]
  t.strictSame(namesOf(inOrder({ ...NOTHING, near }, () => 'shared')), parts.map(String))
})

t.test('no job starts once the budget is spent, and those that have started end', async (t) => {
  const jobs = ['a', 'b', 'c', 'd', 'e'].map(alone)
  const ended: Job[] = []
  const leftOut = await runWhile(
    () => ended.length < 2,
    jobs,
    2,
    async (job) => {
      await new Promise(setImmediate)
      ended.push(job)
    },
  )
  t.strictSame(namesOf(ended), ['a', 'b', 'c'])
  t.strictSame(namesOf(leftOut), ['d', 'e'])
})

t.test('the commands run exactly what was left out, and name a folder if none of its files has run', async (t) => {
  const all = ['test/a/1.test.ts', 'test/a/2.test.ts', 'test/b/3.test.ts', 'test/b/c/4.slow.ts']
  const jobs = [...all.slice(1).map(alone), { campaign: 'cluster share' }]
  const options = `--kind cluster --from 7 --seeds ${SEED_COUNTS['cluster']} --only share`
  t.strictSame(commandsFor(jobs, all, '7'), [
    'npm test -- test/a/2.test.ts test/b',
    `node --conditions=milena-source test/sim/crash.ts ${options}`,
  ])
})
