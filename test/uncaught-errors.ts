// Makes an uncaught exception or an unhandled rejection fail the test that is running. test/run.ts preloads this.
//
// tap would find the test that caused the error with an async hook, which records the creation and the collection of
// every promise. That takes a sixth of a simulation's time, so tap gets a hook that does nothing.

import asyncHooks from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'
import type { Test } from 'tap'

const { createHook } = asyncHooks
const idleHook = { enable: () => idleHook, disable: () => idleHook }
asyncHooks.createHook = () => idleHook
syncBuiltinESMExports()
const { t } = await import('tap')
asyncHooks.createHook = createHook
syncBuiltinESMExports()

function innermost(test: Test): Test {
  const [running] = test.activeSubtests
  return running === undefined ? test : innermost(running as Test)
}

process.on('uncaughtException', (error) => {
  // tap only prints an error that comes after its last result.
  process.exitCode = 1
  const test = innermost(t)
  test.threw(error)
  // Outside of a test, the file has failed to load, and may have left a server that would keep the process alive.
  if (test === t) process.exit()
})
