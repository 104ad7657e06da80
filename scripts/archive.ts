// Packs the built checkout as an archive that runs on Linux with glibc, without Node, etcd, npm or a network.
//
//   milena-VERSION-linux-CPU/
//     bin/milena                            the launcher
//     node/bin/node, node/LICENSE           Node, at the version of the lock file
//     node/bin/etcd, etcd.license           etcd, which a broker looks for beside its Node; see etcd.ts
//     node_modules/                         the dependencies with their licences, and this CPU's native packages
//     package.json, dist/, deploy/systemd/  as in the npm package, without type declarations
//     dist/chunks/*.license                 the licences of the packages that are bundled into dist/

import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import { buildEtcd } from './etcd.ts'
import { fetchNode, installDependencies, LOCKED_NODE_VERSION } from './platform-packages.ts'
import { writeTar } from './tar.ts'

export const CPUS = ['x64', 'arm64']

const PROGRAMS = ['bin/milena', 'node/bin/node', 'node/bin/etcd', 'dist/cli/milena.js']
const LAUNCHER = `#!/bin/sh
# Runs Milena with the Node of this installation, also through a symbolic link.
set -eu
self=$(command -p readlink -f -- "$0")
root=\${self%/*/*}
exec "$root/node/bin/node" "$root/dist/cli/milena.js" "$@"
`

const root = resolve(import.meta.dirname, '..')

/** Resolves to the archive's name in `folder`. `level` is gzip's. */
export async function buildArchive(folder: string, cpu: string, level: number): Promise<string> {
  const work = mkdtempSync(join(tmpdir(), 'milena-archive-'))
  try {
    const tree = join(work, 'tree')
    const name = `milena-${copyPackage(tree)}-linux-${cpu}`
    for (const path of installDependencies(join(work, 'dependencies'), 'linux', cpu)) {
      cpSync(join(work, 'dependencies', path), join(tree, path), { recursive: true })
    }
    const node = fetchNode(join(work, 'node'), `node-linux-${cpu}@${LOCKED_NODE_VERSION}`, ['bin', 'LICENSE'])
    renameSync(node, join(tree, 'node'))
    const etcd = buildEtcd('linux', cpu)
    cpSync(etcd.program, join(tree, 'node/bin/etcd'))
    cpSync(etcd.licences, join(tree, 'etcd.license'))
    mkdirSync(join(tree, 'bin'))
    writeFileSync(join(tree, 'bin', 'milena'), LAUNCHER)

    const paths = readdirSync(tree, { recursive: true, encoding: 'utf8' }).map((path) => path.replaceAll(sep, '/'))
    const entries = paths
      .sort()
      .map((path) => ({ name: `${name}/${path}`, source: join(tree, path), isProgram: PROGRAMS.includes(path) }))
    await writeTar(join(folder, `${name}.tar.gz`), [{ name, source: tree, isProgram: false }, ...entries], level)
    return `${name}.tar.gz`
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Returns the package's version. */
function copyPackage(tree: string): string {
  const { files, version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const packed = globSync(
    files.map((folder: string) => `${folder}/**`),
    { cwd: root },
  )
  const isUsed = (path: string) => statSync(join(root, path)).isFile() && !/\.d\.c?ts$/.test(path)
  for (const path of ['package.json', 'LICENSE', 'README.md', ...packed.filter(isUsed)]) {
    cpSync(join(root, path), join(tree, path))
  }
  return version
}
