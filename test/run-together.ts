// Runs the test files in its arguments one after the other, in this process. run.ts decides which files may share one.

import { flushCompileCache } from 'node:module'
import { pathToFileURL } from 'node:url'
import t from 'tap'

const FILE_LIMIT_MS = 1000 * Number(process.env['TAP_TIMEOUT'] ?? 30)

for (const file of process.argv.slice(2)) {
  const countBefore = t.assertTotals.total
  t.setTimeout(FILE_LIMIT_MS)
  await import(pathToFileURL(file).href)
  // Node would write the cache only at the exit, and the processes that start until then would compile the same.
  flushCompileCache()
  // Subtests run in order, so this one begins when those of the file have ended.
  await t.test(`${file} has tests`, async (last) => last.ok(t.assertTotals.total > countBefore))
}
