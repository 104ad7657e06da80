// The large cluster at its default size. It needs a process of its own, in which no module has been loaded yet.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'

t.test('a cluster with many partitions loses no record, and each event stays within its limits of work', async (t) => {
  const script = fileURLToPath(new URL('run.ts', import.meta.url))
  const options = ['--max-semi-space-size=64', '--conditions=milena-source']
  const { status, stdout, stderr } = spawnSync(process.execPath, [...options, script], { encoding: 'utf8' })
  t.equal(status, 0, 'the run passes', { stdout, stderr })
  t.match(stdout, /^rebuilt disk /m)
})
