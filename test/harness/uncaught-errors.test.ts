import t from 'tap'
import { Child } from './child.ts'

async function outcomeOf(script: string) {
  const preload = `--import=${new URL('../uncaught-errors.ts', import.meta.url)}`
  const args = [preload, '--input-type=module', '--eval', `import t from 'tap'\n${script}`]
  const child = new Child(process.execPath, args, { cwd: import.meta.dirname })
  const exitCode = await child.exited()
  return { exitCode, results: child.output.match(/^(not )?ok \d+ - \w+/gm), output: child.output }
}

t.test('an error that nobody catches fails the running test, and the later tests still run', async (t) => {
  const outcome = await outcomeOf(`
    t.test('throws', () => new Promise(() => setImmediate(() => { throw new Error('first error') })))
    t.test('rejects', () => new Promise(() => void Promise.reject(new Error('second error'))))
    t.test('untracked', async (t) => t.strictSame(Object.getOwnPropertySymbols(Promise.resolve()), []))`)
  const results = ['not ok 1 - throws', 'not ok 2 - rejects', 'ok 3 - untracked']
  t.match(outcome, { exitCode: 1, results, output: /first error.*second error/s })
})

t.test('an error after the last test fails the file', async (t) => {
  const outcome = await outcomeOf(`await t.test('passes', async (t) => t.pass())
    t.end()
    setImmediate(() => { throw new Error('late error') })`)
  t.match(outcome, { exitCode: 1, output: /late error/ })
})
