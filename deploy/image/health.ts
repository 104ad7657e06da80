// The image's health check. It prints the response of /readyz, and exits with 0 if the broker serves clients.

import { get } from 'node:http'
import { loadHttpListeners } from './health-address.ts'

/** Shorter than the timeout of the Dockerfile's HEALTHCHECK, so that the reason is recorded. */
const TIMEOUT_MS = 8_000

function fail(reason: string): never {
  process.stdout.write(`${reason}\n`)
  process.exit(1)
}

const listener = loadHttpListeners().split(',')[0]!.trim()
if (listener === '') fail('the health check needs milena.http.listeners, which is empty')
const url = new URL('/readyz', listener.replace(/\/\/(0\.0\.0\.0|\[::\])?:/, '//127.0.0.1:'))
get(url, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1
  response.pipe(process.stdout)
}).on('error', (error) => fail(`${url}: ${error.message}`))
