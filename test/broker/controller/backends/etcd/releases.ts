// The releases of etcd that are tested besides the one on the PATH. Each is installed into the cache on first use.

import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { cacheDir } from '../../../../clients/cache.ts'
import { run } from '../../../../clients/harness.ts'

const INSTALL_LIMIT_MS = 900_000

/** Each resolves to the folder of the program. */
const RELEASES: Readonly<Record<string, (prefix: string) => Promise<string>>> = {
  /** The newest that conda-forge has at the first use. */
  async 'conda-forge'(prefix) {
    const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', 'etcd']
    if (!existsSync(join(prefix, 'bin', 'etcd'))) await run('micromamba', install, { timeoutMs: INSTALL_LIMIT_MS })
    return join(prefix, 'bin')
  },

  /** The release that upstream/go.mod names, built from its source. Go skips a build that is up to date. */
  async upstream(prefix) {
    const build = ['build', '-ldflags=-s -w', '-o', join(prefix, 'etcd'), 'go.etcd.io/etcd/server/v3']
    await run('go', build, { cwd: join(import.meta.dirname, 'upstream'), timeoutMs: INSTALL_LIMIT_MS })
    return prefix
  },
}

/** Puts the named release first on the PATH, and resolves to the version of the etcd that is found there. */
export async function useRelease(name: string | undefined): Promise<string> {
  if (name !== undefined) {
    const install = RELEASES[name]
    if (install === undefined) throw new Error(`there is no etcd named ${name}, only ${Object.keys(RELEASES)}`)
    process.env['PATH'] = `${await install(join(cacheDir(), `etcd-${name}`))}${delimiter}${process.env['PATH']}`
  }
  return /etcd Version: (\S+)/.exec(await run('etcd', ['--version']))![1]!
}
