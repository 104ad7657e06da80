// Runs before every script of package.json, on whatever Node the machine has (hence plain JavaScript): installs from
// the lock file when node_modules is not current, and says nothing when it is. Current = the stamp holds the lock
// file's hash.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const stamp = join(root, 'node_modules', '.milena-lock')
const hash = createHash('sha256')
  .update(readFileSync(join(root, 'package-lock.json')))
  .digest('hex')

if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== hash) {
  process.stderr.write('milena: installing dependencies from package-lock.json …\n')
  // --no-global: under `npm install --global`, that setting is inherited through the environment.
  const options = '--include=dev --no-global --no-audit --no-fund --loglevel=error'
  const result = spawnSync(`npm ci ${options}`, {
    cwd: root,
    stdio: ['ignore', 'ignore', 'inherit'],
    shell: true, // On Windows, npm is a batch file.
  })
  if (result.status !== 0) {
    process.stderr.write(
      'milena: `npm ci` failed (its output is above); check the registry and run the command again\n',
    )
    process.exit(result.status ?? 1)
  }
  mkdirSync(dirname(stamp), { recursive: true })
  writeFileSync(stamp, hash)
}

// The scripts that start a broker begin with `exec`, so that a signal from npm reaches the broker and not a shell. The
// shell of Windows has no such command, so it gets one that just runs its arguments.
const exec = join(root, 'node_modules', '.bin', 'exec.cmd')
if (process.platform === 'win32' && !existsSync(exec)) writeFileSync(exec, '@%*\r\n')
