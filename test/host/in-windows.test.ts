import t from 'tap'
import { mapDistinct, mapInWindows } from '../../host/scheduling/in-windows.ts'

t.test('results keep their order, and no more than a window of calls is pending', async (t) => {
  const items = Array.from({ length: 25 }, (_, index) => index)
  let pending = 0
  let most = 0
  const double = async (item: number) => {
    most = Math.max(most, ++pending)
    await Promise.resolve()
    pending--
    return 2 * item
  }
  t.strictSame(
    await mapInWindows(items, double, 10),
    items.map((item) => 2 * item),
  )
  t.equal(most, 10)
})

t.test('a repeated key is asked for once and answered each time', async (t) => {
  const asked: string[] = []
  t.strictSame(await mapDistinct(['a', 'b', 'a'], (key) => asked.push(key)), [1, 2, 1])
  t.strictSame(asked, ['a', 'b'])
})
