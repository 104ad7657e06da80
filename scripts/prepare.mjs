// The `prepare` script: builds dist/ when another project installs this package from a git URL or a folder. npm runs no
// other script of ours then, not even `prepack`. Plain JavaScript, since it runs on whatever Node the machine has.

import { spawnSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = dirname(dirname(fileURLToPath(import.meta.url)))

// npm also runs `prepare` after `npm ci` and before `npm pack` in this project itself. The first must stay quick and
// work without the development dependencies; for the second, `prepack` has built already.
const project = process.env.npm_config_local_prefix
const isOwnProject = project !== undefined && existsSync(project) && realpathSync(project) === realpathSync(root)

if (!isOwnProject) {
  // npm installs the development dependencies of a git clone, but not those of a folder.
  if (!existsSync(join(root, 'node_modules', 'esbuild'))) await import('./ensure-installed.mjs')
  run('scripts/build.mjs', '--package')
  run('node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json')
}

// `npx milena` in a clone links the project's own command, which has to exist by then.
if (isOwnProject && process.env.npm_command === 'exec') {
  run('scripts/ensure-built.mjs')
}

function run(...args) {
  const { status } = spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}
