// What an operator builds or downloads before a deployment, while the test can still reach the package registries.

import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { run } from '../../clients/harness.ts'
import { CURRENT } from '../../release/builds.ts'
import type { Server } from './server.ts'

const which = async (program: string) => realpathSync(await run('sh', ['-c', `command -v ${program}`]))

/** Writes the files that the guide names into `folder`. `earlier` is the checkout of a release. */
export async function download(folder: string, earlier: string | null): Promise<void> {
  const [built, release] = [process.env['MILENA_TEST_RELEASE'], join(folder, 'release')]
  if (built !== undefined) cpSync(built, release, { recursive: true })
  else await buildArchive(CURRENT, release)
  if (earlier === null) return
  // Release 0.7 is the first whose archive has etcd, and so needs nothing on the servers.
  const hasWholeArchive = existsSync(join(earlier, 'scripts/etcd.ts'))
  await (hasWholeArchive ? buildArchive : packRelease)(earlier, join(folder, 'earlier'))
}

async function buildArchive(checkout: string, folder: string): Promise<void> {
  await run(process.execPath, [join(checkout, 'scripts/release.ts'), '--only', process.arch, folder])
}

/** Unlike the real npm package, this one has the native packages too, because the servers reach no registry. */
async function packRelease(checkout: string, folder: string): Promise<void> {
  const { version, packages } = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8'))
  const dependencies = Object.keys(packages).filter((path) => path !== '' && !packages[path].dev)
  // npm would fetch a package again if the link to one of its commands were missing.
  const links = dependencies.flatMap((path) =>
    Object.keys(packages[path].bin ?? {}).map((name) => `node_modules/.bin/${name}`),
  )
  const paths = ['package.json', 'dist', ...dependencies, ...links].filter((path) => existsSync(join(checkout, path)))
  mkdirSync(folder)
  const file = join(folder, `milena-${version}.tgz`)
  await run('tar', ['-I', 'gzip -1', '--transform', 's,^,package/,S', '-cf', file, ...paths], { cwd: checkout })
}

/** The guides of 0.5 and earlier have the operator unpack Node and npm in /usr/local. */
export async function installNode(server: Server): Promise<void> {
  const prefix = join(server.root, 'usr/local')
  cpSync(process.execPath, join(prefix, 'bin/node'))
  cpSync(dirname(dirname(await which('npm'))), join(prefix, 'lib/node_modules/npm'), { recursive: true })
  await server.run(`ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
    echo offline=true > /usr/local/etc/npmrc`)
}

/** The guide of 0.6 has the operator unpack etcd in /usr/local/bin. This takes the one on the PATH. */
export async function installEtcd(server: Server): Promise<void> {
  cpSync(await which('etcd'), join(server.root, 'usr/local/bin/etcd'))
}

/** Prepares a server as the guides of 0.5 and earlier do. */
export async function installDebianEtcd(server: Server): Promise<void> {
  await server.run('apt-get install -y etcd-server && systemctl disable --now etcd')
}
