import t from 'tap'
import { shortKeys } from '../../console/views/messages/short-keys.ts'

t.test('keys that differ anywhere are shortened to different texts', async (t) => {
  const base = 'abcdefghijklmnopqrstuvwxyz'.repeat(3)
  for (let at = 0; at < base.length; at++) {
    const keys = ['1', '2'].map((digit) => base.slice(0, at) + digit + base.slice(at + 1))
    const [one, other] = shortKeys(keys).values()
    if (one === other || one.length > 30) t.fail(`a difference at ${at} gives ${one} and ${other}`)
  }
  t.strictSame([...shortKeys(['order-7', 'order-7']).values()], ['order-7'])
})
