// What the command line does with a 429.

import t, { type Test } from 'tap'
import { HttpService } from '../../cli/rest/http.ts'
import type { HttpRequest } from '../../host/http.ts'
import { realHttp } from '../../host/real/http.ts'
import { ApiFailure, DMS_ERROR, failureResponse, shareFailure } from '../../service/http/failure.ts'
import { jsonResponse } from '../../service/http/json-response.ts'
import { ShareExceeded } from '../../service/shares/pool.ts'

/** Sends one call to a server that refuses only the first. */
async function callAfter(t: Test, refusal: ApiFailure) {
  let count = 0
  const limits = { maxConnections: 4, maxHeaderSize: 1024, requestTimeoutMs: 60_000, responseTimeoutMs: 60_000 }
  const handle = async ({ headers: { cookie } }: HttpRequest) =>
    ++count === 1 ? failureResponse(refusal, '/') : jsonResponse(200, { count, cookie })
  const listener = await realHttp.listen({ host: '127.0.0.1', port: 0 }, { limits, handle, onDropped() {} })
  t.teardown(() => listener.close())
  const http = new HttpService(`http://127.0.0.1:${listener.address.port}`, {})
  return (await http.exchange({ method: 'POST', path: '/' })).body
}

t.test('a call beyond a share is repeated, unless the wait is too long', async (t) => {
  t.strictSame(await callAfter(t, shareFailure(new ShareExceeded('rate', 'Too fast', 0))), { count: 2 })
  const refusal = shareFailure(new ShareExceeded('rate', 'Too fast', 60_000))
  await t.rejects(callAfter(t, refusal), { status: 429, message: 'Too fast; try again in 60 s.' })
})

t.test('a login that still waits is repeated with its ticket', async (t) => {
  const headers = { 'Retry-After': '0', 'X-Milena-Share': 'delayed_logins', 'Set-Cookie': 'milena_ticket=7; HttpOnly' }
  const refusal = new ApiFailure(429, DMS_ERROR.flowControl, 'Waiting.', headers)
  t.strictSame(await callAfter(t, refusal), { count: 2, cookie: 'milena_ticket=7' })
})

t.test('a call that may have had an effect is not repeated', async (t) => {
  const refusal = new ApiFailure(429, DMS_ERROR.flowControl, 'Throttled.', { 'Retry-After': '0' })
  await t.rejects(callAfter(t, refusal), { status: 429 })
})
