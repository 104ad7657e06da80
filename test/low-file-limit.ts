// Runs a module in a child process with a low limit of open files.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'

/** Options for a test that needs `ulimit` and /proc. */
export const linuxOnly = { skip: process.platform === 'linux' ? false : 'needs Linux' }

/** Resolves to the first line that the module prints, parsed as JSON. The child is killed when the test ends. */
export async function startWithFileLimit<Printed>(t: Test, limit: number, module: URL, ...args: string[]) {
  const node = [process.execPath, '--conditions=milena-source', fileURLToPath(module), ...args]
  const child = spawn('sh', ['-c', `ulimit -n ${limit} && exec "$@"`, 'sh', ...node])
  const closed = once(child, 'close')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await closed
  })
  let log = ''
  child.stderr.on('data', (text) => {
    log += text
  })
  for await (const line of createInterface(child.stdout)) {
    return { printed: JSON.parse(line) as Printed, log: () => log }
  }
  await closed
  throw new Error(`the child printed nothing: ${log}`)
}
