// The console reads JSON as text, so that it changes neither order nor digits.

import t from 'tap'
import { connectPayloadOf, headerIntegerOf } from '../../client/payloads/conventions.ts'
import { membersOf } from '../../console/views/messages/payload.ts'

t.test('the members of an object keep their order and their text', async (t) => {
  t.strictSame(membersOf('{ }'), [])
  t.strictSame(membersOf('{"907": 12345678901234567890, "12":{"a":[1,{}],"b":"},:"} ,"\\u0061:":[]}'), [
    { name: '907', source: '12345678901234567890' },
    { name: '12', source: '{"a":[1,{}],"b":"},:"}' },
    { name: 'a:', source: '[]' },
  ])
})

t.test("only an object of a schema and a payload is Connect's envelope", async (t) => {
  t.equal(connectPayloadOf('{"schema":{"payload":"}"}, "payload": 12345678901234567890 }'), '12345678901234567890')
  t.equal(connectPayloadOf('{"schema":null,"payload":{"a":"b', true), '{"a":"b')
  for (const rest of ['"v1","payload":1}', '{},"payload":1,"id":2}', '{},"payload":1', '{},"\\x":1}', '{},,,,', '{']) {
    t.equal(connectPayloadOf(`{"schema":${rest}`), null, rest)
  }
})

t.test("Spring's binary headers are integers, and text under their names stays text", async (t) => {
  const integerOf = (name, hex) => headerIntegerOf(name, Buffer.from(hex, 'hex'))
  t.equal(integerOf('retry_topic-backoff-timestamp', '018f85e2e1c0'), 0x018f85e2e1c0n)
  t.equal(integerOf('kafka_dlt-original-timestamp', 'ff'.repeat(8)), -1n)
  t.strictSame([integerOf('x-original-offset', '31323334'), integerOf('other', '00000001')], [null, null])
})
