// deploy/systemd/milena.service, as systemd's own tools judge it. No service manager runs it here.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../clients/harness.ts'
import { repository } from '../image.ts'
import type { Context } from './suite.ts'

/** In tenths, on systemd's scale from 0 (confined) to 10 (exposed). */
const MAX_EXPOSURE = 20

export async function systemd({ report, directory }: Context): Promise<void> {
  const unit = join(directory, 'milena.service')
  const text = readFileSync(join(repository, 'deploy/systemd/milena.service'), 'utf8')
  // systemd checks that the program exists, and this machine may keep Node where systemd does not look.
  writeFileSync(unit, text.replace(/^ExecStart=node /m, `ExecStart=${process.execPath} `))
  await report.check('systemd finds no fault in the unit', async () => {
    assert.equal(await run('systemd-analyze', ['verify', '--man=no', '--recursive-errors=no', unit]), '')
  })
  await report.check(`systemd rates the unit's exposure at most ${MAX_EXPOSURE / 10} of 10`, async () => {
    await run('systemd-analyze', ['security', '--offline=true', `--threshold=${MAX_EXPOSURE}`, unit])
  })
}
