// What scripts/ensure-installed.mjs does on each platform, in a copy whose `npm` only records its arguments.

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import t from 'tap'

const PLATFORMS = [
  { platform: 'linux', arch: 'arm64', glibc: '2.36', getsNode: true },
  { platform: 'linux', arch: 'x64', getsNode: false },
  { platform: 'darwin', arch: 'arm64', getsNode: true },
  { platform: 'freebsd', arch: 'x64', getsNode: false },
]

for (const { platform, arch, glibc, getsNode } of PLATFORMS) {
  const name = `${platform}-${arch}${glibc ? ' with glibc' : ''}`
  t.test(`${name} ${getsNode ? 'gets the pinned Node' : 'keeps the Node of the system'}`, async (t) => {
    const root = mkdtempSync(join(tmpdir(), 'milena-install-'))
    t.teardown(() => rmSync(root, { recursive: true }))
    mkdirSync(join(root, 'node_modules/.bin'), { recursive: true })
    cpSync(new URL('../../scripts/ensure-installed.mjs', import.meta.url), join(root, 'scripts/ensure-installed.mjs'))
    writeFileSync(join(root, 'package-lock.json'), '{}')
    writeFileSync(join(root, 'npm'), '#!/bin/sh\necho "$@" >arguments\n', { mode: 0o755 })
    const script = `
      Object.defineProperties(process, ${JSON.stringify({ platform: { value: platform }, arch: { value: arch } })})
      process.report.getReport = () => (${JSON.stringify({ header: { glibcVersionRuntime: glibc } })})
      import('./scripts/ensure-installed.mjs')`
    const env = { ...process.env, PATH: root + delimiter + process.env.PATH }
    execFileSync(process.execPath, ['-e', script], { cwd: root, env, stdio: 'pipe' })
    const words = readFileSync(join(root, 'arguments'), 'utf8').trim().split(' ')
    t.same([words[0], words.includes('--ignore-scripts')], ['ci', !getsNode])
    t.ok(existsSync(join(root, 'node_modules/.milena-lock')))
  })
}
