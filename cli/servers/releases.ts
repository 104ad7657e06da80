// Puts a release on a node's server. It is unpacked beside the running one, because a node loads some code on first
// use, and takes its place while the node is stopped.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { callBackups } from '../../client/admin/backups.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import { nullIfUnsupported } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { accessing } from '../init/private-files.ts'
import { shellWord } from '../output/escape.ts'
import { packageRoot } from '../version.ts'
import type { Job } from './job.ts'
import type { Service } from './service.ts'
import { printing } from './ssh.ts'

/** The package for new servers. Another replaces it only when the nodes have run that one. */
export const PACKAGE = 'milena.tgz'
const IN_RELEASE = /^\/opt\/milena(\.next|\.previous)?(\/|$)/
const UNIT = '/etc/systemd/system/milena.service'
/** In a release's directory, once that is complete. */
const DIGEST = '.package-sha256'
/** No release has this property, so each one lists what it refuses and exits before it opens anything. */
const PROBE = 'milena.only.a.check.of.the.settings'

/** Installs the package on the standard input in the working directory. */
export const UNPACK = `tar -xzo --strip-components 1
  npm pkg delete devDependencies
  npm install --no-package-lock --ignore-scripts --loglevel=error`

const SWAP = `[ -e /opt/milena.next/${DIGEST} ]
  if [ -e /opt/milena ]; then rm -rf --one-file-system /opt/milena.previous; mv /opt/milena /opt/milena.previous; fi
  mv /opt/milena.next /opt/milena`

/** Prepares `chosen` on all nodes, or else the last package on those that have no release. It stops no node. */
export async function stageReleases(job: Job, nodes: readonly Service[], chosen?: string): Promise<void> {
  const { files, root } = job.directory
  const archive = chosen ?? files.read(PACKAGE)
  const digest = archive === null ? '' : createHash('sha256').update(archive, 'latin1').digest('hex')
  for (const node of nodes) {
    const found = await node.run(`[ ! -e /opt/milena/dist ] || echo "installed $(cat /opt/milena/${DIGEST} 2>/dev/null)"
      [ ! -e /opt/milena.next/${DIGEST} ] || echo "staged $(cat /opt/milena.next/${DIGEST})"
      systemctl cat milena >/dev/null 2>&1 || echo 'no unit'`)
    if (found.includes('no unit')) await installUnit(node)
    if (found.includes(chosen === undefined ? 'installed' : `installed ${digest}`)) continue
    if (archive === null) {
      const hint = `Run milena servers install ${root} PACKAGE with the cluster's release, and then this command again.`
      throw new CommandFailure(`${node.node.host} has no /opt/milena`, ExitCode.FAILED, hint)
    }
    await checkNoFilesInRelease(node)
    job.note(`Unpacking the release for ${node}.`)
    if (!found.includes(`staged ${digest}`)) {
      await node.connection.upload(Buffer.from(archive, 'latin1'), '/opt/milena.upload', 'copying the release')
      await node.run(`umask 022; rm -rf /opt/milena.next; mkdir /opt/milena.next; cd /opt/milena.next
        (${UNPACK}) < /opt/milena.upload; rm /opt/milena.upload
        sync -f .; echo ${digest} > ${DIGEST}`)
    }
    const version = await checkSettings(node)
    if (/^0\.[1-4]\./.test(version) && node.isRunning) await checkNoRestore(job, node)
    node.whileStopped = SWAP
  }
  if (chosen !== undefined && files.read(PACKAGE) === null) files.replace(PACKAGE, chosen)
}

/** Whether the nodes have different packages, as after an installation that was interrupted or left a server out. */
export async function areReleasesMixed(nodes: readonly Service[]): Promise<boolean> {
  const script = `[ ! -e /opt/milena/dist ] || echo "installed $(cat /opt/milena/${DIGEST} 2>/dev/null)"`
  const printed = await Promise.all(nodes.map((node) => node.run(script)))
  return new Set(printed.flatMap((text) => /^installed .*/m.exec(text) ?? [])).size > 1
}

/** The directory of a release is moved away by the next installation, and deleted by the one after it. */
async function checkNoFilesInRelease(node: Service): Promise<void> {
  const paths = Object.entries(node.settings)
    .filter(([name]) => /\.(dirs?|file|location)$/.test(name))
    .flatMap(([, value = '']) => value.split(',').map((path) => path.trim()))
    .filter((path) => path !== '')
  const resolved = await node.run(`realpath -m -- / ${paths.map(shellWord).join(' ')}`)
  const inside = [...paths, ...resolved.split('\n')].find((path) => IN_RELEASE.test(path))
  if (inside === undefined) return
  const hint = 'Stop the node, move those files out of /opt/milena, and change its server.properties on the server.'
  throw new CommandFailure(`${node} uses ${inside}, which an installation would replace`, ExitCode.FAILED, hint)
}

async function installUnit(node: Service): Promise<void> {
  const path = join(packageRoot() ?? '.', 'deploy/systemd/milena.service')
  const unit = accessing(path, () => readFileSync(path, 'latin1'))
  await node.run(`umask 022; ${printing(unit)} > ${UNIT}.new; mv ${UNIT}.new ${UNIT}; systemctl daemon-reload`)
}

/** Fails if the staged release cannot run, or lacks one of the node's properties. Resolves to its version. */
async function checkSettings(node: Service): Promise<string> {
  const printed = await node.run(`cd /opt/milena.next
    version=$(node dist/cli/milena.js --version)
    echo "version $version"
    ${printing(node.wanted.get('server.properties') ?? '')} |
      node dist/cli/milena.js serve --config /dev/stdin ${PROBE}=true 2>&1 || true`)
  const unknown = Array.from(printed.matchAll(/Unknown configuration (\S+):/g), ([, name]) => name)
  if (!unknown.includes(PROBE)) {
    throw new CommandFailure(`this release cannot check the properties of ${node}`, ExitCode.FAILED, printed.trim())
  }
  const lacking = unknown.filter((name) => name !== PROBE)
  if (lacking.length === 0) return /^version (.*)/m.exec(printed)?.[1] ?? ''
  const hint = "No node has changed its release. To do without them, delete them from each folder's server.properties."
  throw new CommandFailure(`this release lacks properties of ${node}: ${lacking.join(', ')}`, ExitCode.FAILED, hint)
}

/** Release 0.4 does not start while a topic is being restored, and compacts before a recovery is confirmed. */
async function checkNoRestore(job: Job, { node }: Service): Promise<void> {
  if (!(await job.withKafka(isRestoring, node.id))) return
  const hint = 'Let it finish, and run milena backups confirm.'
  throw new CommandFailure('a restore is not confirmed, and this release cannot take it over', ExitCode.FAILED, hint)
}

async function isRestoring(client: KafkaClient): Promise<boolean> {
  const configs = await describeConfigs(client, { type: 'broker', name: '' }, { keys: [UNCONFIRMED_CONFIG] })
  if (configs.some(({ name }) => name === UNCONFIRMED_CONFIG)) return true
  if ((await callBackups(client, 'status').catch(nullIfUnsupported)) === null) return false
  const progress = await callBackups(client, 'progress').catch(nullIfUnsupported)
  return Boolean(progress?.topics.length) || (await callBackups(client, 'pending')) !== null
}
