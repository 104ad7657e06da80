// Installs and builds if anything has changed, for `npm start` and milena.cmd. The launcher of other systems does the
// same in its shell, which saves it a start of Node.

import './ensure-installed.mjs'
import { existsSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const FOLDERS = ['broker', 'cli', 'client', 'console', 'host', 'jobs', 'protocol', 'schemas', 'service', 'storage']
const SOURCES = ['package-lock.json', 'scripts/build.mjs', ...FOLDERS]

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const stamp = join(root, 'node_modules', '.milena-built')

function isNewer(path, thanMs) {
  const stats = statSync(path)
  if (stats.mtimeMs > thanMs) return true
  return stats.isDirectory() && readdirSync(path).some((name) => isNewer(join(path, name), thanMs))
}

const builtMs = existsSync(stamp) && existsSync(join(root, 'dist', 'cli', 'milena.js')) ? statSync(stamp).mtimeMs : 0
if (SOURCES.some((source) => isNewer(join(root, source), builtMs))) {
  // Dated before the build, so that an edit during the build counts as a change.
  const startedAt = new Date()
  await import('./build.mjs')
  writeFileSync(stamp, '')
  utimesSync(stamp, startedAt, startedAt)
}
