// The waits that other tests rely on must fail when their condition never holds.

import t from 'tap'
import { Child } from './child.ts'
import { eventually, retried, until } from './until.ts'

const QUICK = { pollMs: 1 }

const probeOf =
  (...outcomes: unknown[]) =>
  async () => {
    const outcome = outcomes.shift()
    if (outcome instanceof Error) throw outcome
    return outcome
  }

t.test('until takes the first truthy result, and fails at an error or at its limit', async (t) => {
  t.equal(await until('it', probeOf(false, undefined, null, 0, 7), QUICK), 7)
  await t.rejects(until('it', probeOf(new Error('broken'), true)), /^broken$/)
  await t.rejects(until('it', probeOf(), { limitMs: 1 }), /^it: not within/)
})

t.test('eventually and retried go on after an error, and report it at their limit', async (t) => {
  t.equal(await eventually('it', probeOf(new Error('early'), false, 7), QUICK), 7)
  t.equal(await retried(probeOf(new Error('early'), false, 7), QUICK), false)
  await t.rejects(eventually('it', probeOf(new Error('broken')), { ...QUICK, limitMs: 1 }), /last error: .*broken/)
})

t.test('a wait for a line fails with the output of a process that ends without it', async (t) => {
  const child = new Child(process.execPath, ['-e', 'console.log("port 7"); process.exitCode = 3'])
  t.equal((await child.printed(/port (\d)/))[1], '7')
  await t.rejects(child.printed(/ready/), /ended with 3.*\nport 7$/)
})
