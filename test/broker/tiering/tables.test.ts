import t from 'tap'
import { Tables } from '../../../broker/tiering/state/tables.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'

const NAMES = ['a', 'b', '0', 'length', 'constructor', '__proto__']

function tablesWith(rows: Iterable<readonly [string, unknown]>) {
  const tables = new Tables<{ rows: unknown }>()
  for (const [key, row] of rows) tables.rows('rows').set(key, row)
  return tables
}

const framesOf = (tables, earlier?) => Buffer.concat(runBlocking(tables.encode(earlier)))

t.test('the changes between any two states turn the one into the other', async (t) => {
  const seed = Number(process.env['SEED'] ?? 1)
  const random = new SeededRandom(seed)
  const members = (depth: number) => NAMES.filter(() => random.chance(0.5)).map((name) => [name, draw(depth)] as const)
  const draw = (depth: number): unknown => {
    if (depth === 0 || random.chance(0.3)) return random.pick([null, 0, 1, '', false])
    return random.chance(0.5) ? Object.fromEntries(members(depth - 1)) : members(depth - 1).map(([, value]) => value)
  }
  const textOf = (tables) =>
    JSON.stringify(Object.fromEntries(tables.rows('rows')), (_, value) =>
      value && typeof value === 'object' && !Array.isArray(value)
        ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
        : value,
    )
  const states = Array.from({ length: 200 }, () => tablesWith(members(3)))
  const follower = tablesWith([])
  const wrong = states.findIndex((state, at) => {
    runBlocking(follower.apply(framesOf(state, states[at - 1])))
    return textOf(follower) !== textOf(state) || !runBlocking(follower.equals(state))
  })
  t.equal(wrong, -1, `seed ${seed}`)
})

t.test('a large state takes many frames, and its unchanged rows are neither sent nor replaced', async (t) => {
  const rows = Array.from({ length: 5000 }, (_, at) => [`row-${at}`, { list: [{ at }] }] as const)
  const [first, follower] = [tablesWith(rows), tablesWith([])]
  t.ok(runBlocking(first.encode()).length > 3)
  runBlocking(follower.apply(framesOf(first)))
  const before = follower.list('rows')
  const second = tablesWith([...rows, ['row-7', { list: [{ at: 7 }, 'more'] }]])
  t.notOk(runBlocking(second.equals(first)))
  t.ok(framesOf(second, first).length < 100)
  runBlocking(follower.apply(framesOf(second, first)))
  t.strictSame(
    follower.list('rows').filter((row, at) => row !== before[at]),
    [{ list: [{ at: 7 }, 'more'] }],
  )
})
