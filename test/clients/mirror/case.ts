// Runs one case in a folder of its own, which is kept after a failure.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { Report } from '../harness.ts'

export interface Run {
  readonly root: string
  readonly report: Report
  readonly random: SeededRandom
  /** A check whose failure ends the case. */
  step(name: string, body: () => Promise<void>): Promise<void>
  note(text: string): void
}

export async function runAndExit(name: string, work: (run: Run) => Promise<void>): Promise<never> {
  const report = new Report(name)
  const root = mkdtempSync(join(tmpdir(), 'milena-case-'))
  const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)
  const note = (text: string) => void process.stdout.write(`${text.replace(/^/gm, '# ')}\n`)
  const step: Run['step'] = async (name, body) => assert.ok(await report.check(name, body), 'a step has failed')
  note(`SEED=${seed}, files in ${root}`)
  await report.check('the case reaches its end', () =>
    work({ root, report, random: new SeededRandom(seed), step, note }),
  )
  process.stdout.write(`${name}: ${report.passed} passed, ${report.failed} failed\n`)
  // The harness has an earlier listener, which kills the processes that still run.
  if (report.failed === 0) process.on('exit', () => rmSync(root, { recursive: true, maxRetries: 5 }))
  process.exit(report.failed === 0 ? 0 : 1)
}
