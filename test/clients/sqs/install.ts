// Downloads the SQS clients into the cache, because they run without a network.

import { createHash } from 'node:crypto'
import { cpSync, existsSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../cache.ts'
import { run } from '../harness.ts'
import { python } from '../python/suite.ts'

const here = (path: string) => join(import.meta.dirname, path)

export const sqsPython = (): Promise<string> => python(here('requirements.txt'))

export const sqsModules = (): Promise<string> => npmModules(import.meta.dirname)

/** A `node_modules` folder per content of the lock file, complete once it has its final name. */
export async function npmModules(project: string): Promise<string> {
  const hash = createHash('sha256').update(readFileSync(join(project, 'package-lock.json')))
  const dir = join(cacheDir(), `npm-${hash.digest('hex').slice(0, 12)}`)
  if (!existsSync(dir)) {
    const incomplete = `${dir}.${process.pid}`
    for (const name of ['package.json', 'package-lock.json']) cpSync(join(project, name), join(incomplete, name))
    await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: incomplete, timeoutMs: 600_000 })
    // Another suite may have installed it meanwhile.
    if (existsSync(dir)) rmSync(incomplete, { recursive: true })
    else renameSync(incomplete, dir)
  }
  return join(dir, 'node_modules')
}
