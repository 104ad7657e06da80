// Chooses a file of the release for each node's server, and unpacks it there. The node's next restart switches to it.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CommandFailure, ExitCode } from '../failure.ts'
import { accessing } from '../init/private-files.ts'
import { shellWord } from '../output/escape.ts'
import type { Job } from './job.ts'
import { CURRENT, DIGEST, digestIn, isEarlier, NEXT, OLDEST_VERSION, versionIn } from './release-directories.ts'
import { CPU_NAMES, CPUS, type Cpu, type ReleaseFile, readReleaseFile } from './release-file.ts'
import type { Service } from './service.ts'
import { installUnit, preferOwnNode } from './unit.ts'

const IN_RELEASE = /^\/opt\/milena(\.next|\.previous)?(\/|$)/
const NO_LIBATOMIC = 'Node needs libatomic. Install the package libatomic1, or libatomic on Red Hat.'
const UPLOAD = '/opt/milena.upload'

/** What a node's server has. */
interface Installation {
  readonly node: Service
  /** As `uname -m` prints it. */
  readonly machine: string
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
    checkVersion(server, file)
    return { ...server, file: file.digest === server.digest ? null : file }
  })
}

/** It stops no node. */
export async function stageReleases(job: Job, choices: readonly Choice[]): Promise<void> {
  for (const { node, file, stagedDigest } of choices) {
    await installUnit(node.connection)
    if (file === null) continue
    await checkNoFilesInRelease(node)
    job.note(`Unpacking release ${file.version} for ${node}.`)
    if (stagedDigest !== file.digest) await unpack(node, file)
    node.hasStagedRelease = true
    const otherNode = await preferOwnNode(node.connection)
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
  CPU_NAMES.map((cpu) => join(directory.root, keptName(cpu))).filter((path) => existsSync(path))

/** Whether the nodes have different releases, as after an installation that was interrupted or left a server out. */
export async function areReleasesMixed(nodes: readonly Service[]): Promise<boolean> {
  const servers = (await Promise.all(nodes.map(installationOf))).filter(({ version }) => version !== '')
  return servers.some((a) =>
    servers.some((b) => a.version !== b.version || (a.machine === b.machine && a.digest !== b.digest)),
  )
}

const keptName = (cpu: Cpu): string => `milena-linux-${cpu}.tar.gz`

/** The cluster may have changed its release by other means, and a new node must not bring another one. */
async function keptRelease(job: Job, servers: readonly Installation[]): Promise<ReleaseFile[]> {
  const files = await Promise.all(keptPaths(job).map(readReleaseFile))
  const versions = servers.flatMap(({ version }) => version || [])
  return files.filter(({ version }) => versions.length === 0 || versions.includes(version))
}

function fileFor({ directory }: Job, server: Installation, files: readonly ReleaseFile[]): ReleaseFile {
  const { host } = server.node.node
  const cpu = CPU_NAMES.find((name) => CPUS[name].machine === server.machine)
  const file = files.find((one) => one.cpu === cpu)
  if (file !== undefined) return file
  const refusal = (problem: string, hint: string) => new CommandFailure(`${host} ${problem}`, ExitCode.FAILED, hint)
  const install = `milena servers install ${directory.root} ARCHIVE...`
  if (cpu === undefined)
    throw new CommandFailure(`${host} has the CPU ${server.machine}, for which there is no archive`)
  if (files.length === 0) {
    throw refusal(`has no ${CURRENT}`, `Run ${install} with the cluster's release, and then this command again.`)
  }
  const needed = `milena-${files[0]!.version}-linux-${cpu}.tar.gz`
  const offered = files.map((one) => one.cpu).join(' and ')
  const problem = `has the CPU ${cpu}, but the archive is for ${offered}`
  throw refusal(problem, `Run ${install} with the files for all servers, including ${needed}.`)
}

function checkVersion({ node, version }: Installation, file: ReleaseFile): void {
  const least = version || OLDEST_VERSION
  if (!isEarlier(file.version, least)) return
  const hint = 'Name the archive of a later release. It opens the data and the backups of all earlier ones.'
  const problem = `${file.path} is release ${file.version}, but ${node.node.host} needs ${least} or later`
  throw new CommandFailure(problem, ExitCode.FAILED, hint)
}

async function installationOf(node: Service): Promise<Installation> {
  const printed = await node.run(`echo "machine=$(uname -m)"
    [ ! -e ${CURRENT}/dist ] || printf 'version=%s\\ndigest=%s\\n' "${versionIn(CURRENT)}" "${digestIn(CURRENT)}"
    echo "staged=${digestIn(NEXT)}"`)
  const fact = (name: string) => new RegExp(`^${name}=(.*)`, 'm').exec(printed)?.[1] ?? ''
  return {
    node,
    machine: fact('machine'),
    version: fact('version'),
    digest: fact('digest'),
    stagedDigest: fact('staged'),
  }
}

async function unpack(node: Service, { bytes, digest }: ReleaseFile): Promise<void> {
  await node.connection.upload(bytes, UPLOAD, 'copying the release')
  const script = `trap 'rm -f ${UPLOAD}' EXIT
    echo '${digest}  ${UPLOAD}' | sha256sum --check --quiet
    umask 022; rm -f ${NEXT}/${DIGEST}; rm -rf ${NEXT}; mkdir ${NEXT}; cd ${NEXT}
    tar -xzo --strip-components 1 < ${UPLOAD}
    if ldd node/bin/node 2>&1 | grep -q 'libatomic.*not found'; then echo '${NO_LIBATOMIC}' >&2; exit 1; fi
    node/bin/node dist/cli/milena.js --version
    sync -f .; echo ${digest} > ${DIGEST}; sync ${DIGEST} .`
  await node.run(script, 'unpacking the release')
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
