// Packs the built checkout as an archive that runs on Linux with glibc, without Node, etcd, npm or a network.
//
//   milena-VERSION-linux-CPU/
//     bin/milena                            the launcher
//     node/bin/node, node/LICENSE           Node, at the version of config.archiveNode in package.json
//     node/bin/etcd, etcd.license           etcd, which a broker looks for beside its Node; see etcd.ts
//     node_modules/                         the dependencies with their licences, and this CPU's native packages
//     package.json, dist/, deploy/systemd/  as in the npm package, without type declarations
//     dist/chunks/*.license                 the licences of the packages that are bundled into dist/

import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { create, type WriteEntry } from 'tar'
import { buildEtcd } from './etcd.ts'
import { ARCHIVE_NODE_VERSION, fetchNode, installDependencies } from './platform-packages.ts'

export const CPUS = ['x64', 'arm64']

const PROGRAMS = ['bin/milena', 'node/bin/node', 'node/bin/etcd', 'dist/cli/milena.js']
/** Every file has the same time, so the same files give the same checksum. It is not 0, of which GNU tar warns. */
const MODIFIED = new Date('2000-01-01T00:00:00Z')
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
    const node = fetchNode(join(work, 'node'), `node-linux-${cpu}@${ARCHIVE_NODE_VERSION}`, ['bin', 'LICENSE'])
    renameSync(node, join(tree, 'node'))
    const etcd = buildEtcd('linux', cpu)
    cpSync(etcd.program, join(tree, 'node/bin/etcd'))
    cpSync(etcd.licences, join(tree, 'etcd.license'))
    mkdirSync(join(tree, 'bin'))
    writeFileSync(join(tree, 'bin', 'milena'), LAUNCHER)

    renameSync(tree, join(work, name))
    await writeTar(join(folder, `${name}.tar.gz`), work, name, level)
    return `${name}.tar.gz`
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** All entries belong to 0:0, and only that owner may write them. The modes are set, because Windows has none. */
function writeTar(file: string, cwd: string, name: string, level: number): Promise<void> {
  const onWriteEntry = (entry: WriteEntry): void => {
    const isProgram = PROGRAMS.some((path) => entry.path === `${name}/${path}`)
    Object.assign(entry, {
      uid: 0,
      gid: 0,
      mtime: MODIFIED,
      mode: isProgram || entry.type === 'Directory' ? 0o755 : 0o644,
    })
  }
  return create({ file, cwd, gzip: { level }, portable: true, follow: true, strict: true, onWriteEntry }, [name])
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
