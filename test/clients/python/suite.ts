// confluent-kafka (librdkafka's Python client), in a virtual environment of its own.

import { createHash } from 'node:crypto'
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../cache.ts'
import { type Report, run, type Target } from '../harness.ts'
import { runNative } from '../native.ts'

export async function suite(target: Target, report: Report): Promise<void> {
  const program = join(import.meta.dirname, 'suite.py')
  await runNative(target, report, [await python(), '-u', program], ['range', 'cooperative-sticky', 'consumer'])
}

/** The interpreter of a virtual environment per content of the requirements, complete once it has its final name. */
export async function python(requirements = join(import.meta.dirname, 'requirements.txt')): Promise<string> {
  const hash = createHash('sha256').update(readFileSync(requirements)).digest('hex').slice(0, 12)
  const dir = join(cacheDir(), `venv-${hash}`)
  if (!existsSync(dir)) {
    const incomplete = `${dir}.${process.pid}`
    await run('python3', ['-m', 'venv', '--clear', incomplete], { timeoutMs: 300_000 })
    const install = ['-m', 'pip', 'install', '-q', '--disable-pip-version-check', '--no-input', '--no-compile']
    await run(join(incomplete, 'bin', 'python'), [...install, '-r', requirements], { timeoutMs: 600_000 })
    // Another suite may have installed it meanwhile.
    if (existsSync(dir)) rmSync(incomplete, { recursive: true })
    else renameSync(incomplete, dir)
  }
  return join(dir, 'bin', 'python')
}
