// Checks that print `ok - NAME` or `not ok - NAME`. A failure does not end the suite.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'

const WAIT_LIMIT_MS = 120_000

export async function check(name, body) {
  try {
    await body()
    process.stdout.write(`ok - ${name}\n`)
  } catch (error) {
    process.stdout.write(`not ok - ${name}\n${error.stack}\n`)
  }
}

export async function eventually(read, expected) {
  const endMs = performance.now() + WAIT_LIMIT_MS
  let actual = await read()
  while (!isDeepStrictEqual(actual, expected) && performance.now() < endMs) {
    await sleep(100)
    actual = await read()
  }
  assert.deepEqual(actual, expected)
}
