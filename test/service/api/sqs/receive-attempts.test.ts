import t from 'tap'
import { ReceiveAttempts } from '../../../../service/api/sqs/receive-attempts.ts'
import { encodedJson } from '../../../../service/http/json-response.ts'

const attemptOf = (size: number) => ({ handles: [], messages: encodedJson('x'.repeat(size)) })

t.test("a user's large responses push out only that user's, and all end after five minutes", async (t) => {
  const attempts = new ReceiveAttempts()
  const kept = (nowMs: number) => ['small', '0', '9'].filter((key) => attempts.get(key, nowMs) !== undefined)
  attempts.set('ada', 'small', attemptOf(100), 0)
  for (let index = 0; index < 10; index++) attempts.set('bob', String(index), attemptOf(1024 * 1024), 1)
  t.strictSame(kept(2), ['small', '9'])
  attempts.set('ada', 'later', attemptOf(100), 300_000)
  t.strictSame(kept(300_000), ['9'])
})
