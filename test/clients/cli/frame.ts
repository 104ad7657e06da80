// What all client commands share: profiles, errors, terminals and completion.

import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from '../harness.ts'
import type { CliSuite } from './cli.ts'

export const suite: CliSuite = async (cli, report) => {
  const { bootstrap } = cli.target
  /** `script` of util-linux gives the command a terminal, at which the input is typed. */
  const onTerminal = async (command: string, input = '', exitCode = 0) =>
    (await cli.shell(`script -qec '${command}' /dev/null`, { input, exitCode })).stdout
  await cli.run('produce frame-a', { input: 'red \x1b]0;title\nblue \x1b[34m\n' })

  await report.check('a profile is private, is used, and keeps its password from other addresses', async () => {
    const env = { MILENA_BOOTSTRAP: undefined, MILENA_SERVICE: undefined }
    await cli.run(`profiles set here -b ${bootstrap} --user ada --password --use`, { input: 'secret\r\n', env })
    assert.equal(statSync(join(cli.directory, '.config', 'milena', 'profiles.json')).mode & 0o777, 0o600)
    assert.deepEqual(await cli.json('profiles show', { env }), { bootstrap, user: 'ada', password: '(hidden)' })
    expect((await cli.run('topics list', { env })).stdout, /^frame-a /m)
    assert.deepEqual(await cli.json('-b elsewhere:1 profiles show', { env }), { bootstrap: 'elsewhere:1' })
    const named = { ...env, MILENA_PROFILE: 'here' }
    assert.deepEqual(await cli.json('-b elsewhere:1 profiles show', { env: named }), { bootstrap: 'elsewhere:1' })
    const other = { ...env, MILENA_SERVICE: 'elsewhere:1', MILENA_TOKEN: 'theirs' }
    const shown = await cli.json('profiles show --profile here', { env: other })
    assert.deepEqual(shown, { bootstrap, user: 'ada', password: '(hidden)' })
  })
  await report.check('mistakes have exit code 2, and print nothing on the standard output', async () => {
    const mistakes = [
      ['topcs list', /Did you mean topics/],
      ['consume t --from yesterday', /Write beginning, end/],
      ['topics list --profile none', /no profile is named 'none'/],
      ['queues discard q --search ', /must not be empty/],
      ['topics list -X password=hunter2', /set MILENA_PASSWORD/],
    ] as const
    for (const [words, message] of mistakes) {
      const { stdout, stderr } = await cli.run(words, { exitCode: 2 })
      assert.equal(stdout, '')
      expect(stderr, /^milena: /, message)
    }
  })
  if (process.platform === 'linux') {
    await report.check('a full disk under the output is an error', async () => {
      expect((await cli.shell('milena consume frame-a -n 1 >/dev/full', { exitCode: 1 })).stderr, /ENOSPC/)
    })
    await report.check('a terminal gets no control characters, and is asked before a deletion', async () => {
      const shown = await onTerminal('milena consume frame-a --until end')
      expect(shown, /red \\u001b\]0;title/, /^blue \\u001b\[34m/m)
      assert.ok(!shown.includes('\x1b]') && !shown.includes('\x1b[34m'))
      expect(await onTerminal('milena profiles delete here', 'n\n', 1), /\[y\/N\]/, /nothing was changed/)
      expect((await cli.run('profiles delete here', { input: null })).stdout, /Deleted/)
    })
  }
  await report.check('bash completes commands, options and live topic names', async () => {
    const lines = ['milena cons', 'milena consume x --unt', `milena -b ${bootstrap} topics describe frame-`]
    const script = `eval "$(milena completion bash)"
      for COMP_LINE in ${lines.map((line) => `'${line}'`).join(' ')}; do
        COMP_POINT=\${#COMP_LINE}; _milena milena "\${COMP_LINE##* }"; echo "\${COMPREPLY[*]}"
      done`
    assert.equal((await cli.shell(script)).stdout, 'consume\n--until\nframe-a\n')
  })
}
