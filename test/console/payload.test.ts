// The console reads JSON as text, so that it changes neither order nor digits.

import t from 'tap'
import { membersOf } from '../../console/views/messages/payload.ts'

t.test('the members of an object keep their order and their text', async (t) => {
  t.strictSame(membersOf('{ }'), [])
  t.strictSame(membersOf('{"907": 12345678901234567890, "12":{"a":[1,{}],"b":"},:"} ,"\\u0061:":[]}'), [
    { name: '907', source: '12345678901234567890' },
    { name: '12', source: '{"a":[1,{}],"b":"},:"}' },
    { name: 'a:', source: '[]' },
  ])
})
