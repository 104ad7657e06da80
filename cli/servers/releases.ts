// Chooses a file of the release for each node's server, and unpacks it there. The node's next restart switches to it.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { callBackups } from '../../client/admin/backups.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import { nullIfUnsupported } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { accessing } from '../init/private-files.ts'
import { shellWord } from '../output/escape.ts'
import type { Job } from './job.ts'
import { CURRENT, DIGEST, digestIn, isBefore05, NEXT, versionIn } from './release-directories.ts'
import { CPU_NAMES, CPUS, type Cpu, type ReleaseFile, readReleaseFile } from './release-file.ts'
import type { Service } from './service.ts'
import { installUnit, preferOwnNode } from './unit.ts'

const IN_RELEASE = /^\/opt\/milena(\.next|\.previous)?(\/|$)/
const NO_LIBATOMIC = 'Node needs libatomic. Install the package libatomic1, or libatomic on Red Hat.'
const UPLOAD = '/opt/milena.upload'
const UNPACK_ARCHIVE = 'tar -xzo --strip-components 1'

/** Installs the npm package on the standard input in the working directory. */
export const UNPACK = `${UNPACK_ARCHIVE}
  npm pkg delete devDependencies
  npm install --no-package-lock --ignore-scripts --loglevel=error`

/** What a node's server has. */
interface Installation {
  readonly node: Service
  /** As `uname -m` prints it. */
  readonly machine: string
  readonly hasNpm: boolean
  /** Empty without a release. */
  readonly version: string
  /** Also empty for a release that was installed by hand. */
  readonly digest: string
  readonly stagedDigest: string
}

/** `file` is null if the server keeps its release. */
export type Choice = Installation & { readonly file: ReleaseFile | null }

/** Gives `chosen` to all nodes, or else the cluster's release to those that have none. It changes nothing. */
export async function chooseReleases(job: Job, nodes: readonly Service[], chosen?: readonly ReleaseFile[]) {
  const servers = await Promise.all(nodes.map(installationOf))
  const files = chosen ?? (servers.every(({ version }) => version !== '') ? [] : await keptRelease(job, servers))
  return servers.map((server): Choice => {
    if (chosen === undefined && server.version !== '') return { ...server, file: null }
    const file = fileFor(job, server, files)
    return { ...server, file: file.digest === server.digest ? null : file }
  })
}

/** It stops no node. */
export async function stageReleases(job: Job, choices: readonly Choice[]): Promise<void> {
  for (const { node, file, stagedDigest } of choices) {
    await installUnit(node.connection, 'milena')
    if (file === null) continue
    await checkNoFilesInRelease(node)
    if (isBefore05(file.version) && node.isRunning) await checkNoRestore(job, node)
    job.note(`Unpacking release ${file.version} for ${node}.`)
    if (stagedDigest !== file.digest) await unpack(node, file)
    node.hasStagedRelease = true
    const otherNode = file.cpu === null ? undefined : await preferOwnNode(node.connection)
    if (otherNode === undefined) continue
    job.directory.warnings.add(
      `the unit of ${node} runs ${otherNode}; to use the archive's Node, write only node there`,
    )
  }
}

/** Keeps the files in the directory for new servers, in the place of those of the last release. */
export function keepRelease(job: Job, files: readonly ReleaseFile[]): void {
  const { directory } = job
  for (const { cpu, bytes } of files) directory.files.replace(keptName(cpu), bytes)
  const outdated = keptPaths(job).filter((path) => !files.some(({ cpu }) => path.endsWith(keptName(cpu))))
  for (const path of outdated) accessing(path, () => rmSync(path))
}

export const keptPaths = ({ directory }: Job): string[] =>
  [...CPU_NAMES, null].map((cpu) => join(directory.root, keptName(cpu))).filter((path) => existsSync(path))

/** Whether the nodes have different releases, as after an installation that was interrupted or left a server out. */
export async function areReleasesMixed(nodes: readonly Service[]): Promise<boolean> {
  const servers = (await Promise.all(nodes.map(installationOf))).filter(({ version }) => version !== '')
  return servers.some((a) =>
    servers.some((b) => a.version !== b.version || (a.machine === b.machine && a.digest !== b.digest)),
  )
}

const keptName = (cpu: Cpu | null): string => (cpu === null ? 'milena.tgz' : `milena-linux-${cpu}.tar.gz`)

/** The cluster may have changed its release by other means, and a new node must not bring another one. */
async function keptRelease(job: Job, servers: readonly Installation[]): Promise<ReleaseFile[]> {
  const files = await Promise.all(keptPaths(job).map(readReleaseFile))
  const versions = servers.flatMap(({ version }) => version || [])
  return files.filter(({ version }) => versions.length === 0 || versions.includes(version))
}

function fileFor({ directory }: Job, server: Installation, files: readonly ReleaseFile[]): ReleaseFile {
  const { host } = server.node.node
  const cpu = CPU_NAMES.find((name) => CPUS[name].machine === server.machine)
  const npmPackage = files.find((one) => one.cpu === null)
  const file = files.find((one) => one.cpu === cpu) ?? (server.hasNpm ? npmPackage : undefined)
  if (file !== undefined) return file
  const refusal = (problem: string, hint: string) => new CommandFailure(`${host} ${problem}`, ExitCode.FAILED, hint)
  const install = `milena servers install ${directory.root} ARCHIVE...`
  if (files.length === 0) {
    throw refusal(`has no ${CURRENT}`, `Run ${install} with the cluster's release, and then this command again.`)
  }
  if (npmPackage !== undefined) {
    throw refusal('lacks Node or npm, which the npm package needs', `Install them, or run ${install}`)
  }
  const needed = cpu === undefined ? 'the npm package' : `milena-${files[0]!.version}-linux-${cpu}.tar.gz`
  const offered = files.map((one) => one.cpu).join(' and ')
  const problem = `has the CPU ${cpu ?? server.machine}, but the archive is for ${offered}`
  throw refusal(problem, `Run ${install} with the files for all servers, including ${needed}.`)
}

async function installationOf(node: Service): Promise<Installation> {
  const printed = await node.run(`echo "machine=$(uname -m)"
    echo "npm=$(command -v node >/dev/null && command -v npm)"
    [ ! -e ${CURRENT}/dist ] || printf 'version=%s\\ndigest=%s\\n' "${versionIn(CURRENT)}" "${digestIn(CURRENT)}"
    echo "staged=${digestIn(NEXT)}"`)
  const fact = (name: string) => new RegExp(`^${name}=(.*)`, 'm').exec(printed)?.[1] ?? ''
  return {
    node,
    machine: fact('machine'),
    hasNpm: fact('npm') !== '',
    version: fact('version'),
    digest: fact('digest'),
    stagedDigest: fact('staged'),
  }
}

async function unpack(node: Service, { bytes, digest, cpu }: ReleaseFile): Promise<void> {
  await node.connection.upload(bytes, UPLOAD, 'copying the release')
  const script = `trap 'rm -f ${UPLOAD}' EXIT
    echo '${digest}  ${UPLOAD}' | sha256sum --check --quiet
    umask 022; rm -f ${NEXT}/${DIGEST}; rm -rf ${NEXT}; mkdir ${NEXT}; cd ${NEXT}
    (${cpu === null ? UNPACK : UNPACK_ARCHIVE}) < ${UPLOAD}
    if ldd node/bin/node 2>&1 | grep -q 'libatomic.*not found'; then echo '${NO_LIBATOMIC}' >&2; exit 1; fi
    PATH=${NEXT}/node/bin:$PATH node dist/cli/milena.js --version
    sync -f .; echo ${digest} > ${DIGEST}; sync ${DIGEST} .`
  await node.run(script, cpu === null ? "installing the native packages from npm's registry" : 'unpacking the release')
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

/** Release 0.4 does not start while a topic is being restored, and compacts before a recovery is confirmed. */
async function checkNoRestore(job: Job, { node }: Service): Promise<void> {
  if (!(await job.withKafka(isRestoring, node.id))) return
  const hint = 'Let it finish, and run milena backups confirm.'
  throw new CommandFailure('a restore is not confirmed, and this release cannot take it over', ExitCode.FAILED, hint)
}

/** Whether a restore is under way, or not yet confirmed. */
export async function isRestoring(client: KafkaClient): Promise<boolean> {
  const configs = await describeConfigs(client, { type: 'broker', name: '' }, { keys: [UNCONFIRMED_CONFIG] })
  if (configs.some(({ name }) => name === UNCONFIRMED_CONFIG)) return true
  if ((await callBackups(client, 'status').catch(nullIfUnsupported)) === null) return false
  const progress = await callBackups(client, 'progress').catch(nullIfUnsupported)
  return Boolean(progress?.topics.length) || (await callBackups(client, 'pending')) !== null
}
