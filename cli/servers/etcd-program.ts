// Gives a member's server the etcd of the node's archive. It is a copy, so going back to an earlier release keeps it.
//
// A server that has no etcd gets it, and an installation brings fixes. Only the operator changes the minor version,
// because etcd can neither skip one nor simply go back.

import { CommandFailure, ExitCode } from '../failure.ts'
import type { Job } from './job.ts'
import { CURRENT, NEXT, type Swap } from './release-directories.ts'
import type { Service } from './service.ts'

const FOLDER = '/usr/local/bin'
const ETCD = `${FOLDER}/etcd`
const GUIDE = '"Upgrading etcd" in docs/guides/etcd.md'

/** Both are empty if they are unknown. */
interface Build {
  readonly version: string
  /** etcd's TLS and HTTP are Go's, so their fixes come with a later Go. */
  readonly goVersion: string
}

const minorOf = ({ version }: Build): string => version.split('.', 2).join('.')
const compare = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true })
const isLater = (a: Build, b: Build): boolean =>
  (compare(a.version, b.version) || compare(a.goVersion, b.goVersion)) > 0

/** Call it when the nodes' releases are staged. It stops no member. Rejects with CommandFailure. */
export async function stageEtcd(job: Job, services: readonly Service[], { takesFixes }: { takesFixes: boolean }) {
  const members = services.filter(({ program }) => program === 'etcd')
  if (!takesFixes && !members.some(({ lacksEtcd }) => lacksEtcd)) return
  const servers = await Promise.all(members.map((member) => programsOf(member, services)))
  const lacking = servers.filter(({ member }) => member.lacksEtcd)
  const equipped = servers.filter(({ member }) => !member.lacksEtcd)
  const mayHaveData = job.absentIds.length > 0 || members.some(({ hasData }) => hasData)

  for (const { member, offered } of lacking) {
    const refusal = (reason: string) => {
      const hint = `Put the cluster's version of etcd into ${FOLDER} there, and run the command again. See ${GUIDE}.`
      return new CommandFailure(`${member.node.host}: etcd is not installed, and ${reason}`, ExitCode.FAILED, hint)
    }
    if (offered.version === '') throw refusal('its release of Milena contains none')
    if (equipped.length === 0 && mayHaveData) throw refusal("no other server shows the version of the cluster's data")
    const other = equipped.find(({ own }) => minorOf(own) !== minorOf(offered))
    if (other === undefined) continue
    throw refusal(`the release has ${offered.version}, but ${other.member} has ${other.own.version || 'another'}`)
  }
  for (const { member, offered, source } of lacking) {
    job.note(`Installing etcd ${offered.version} for ${member}.`)
    const swap = etcdSwap(source)
    await member.run(`${swap.beforeStop}\n${swap.whileStopped('')}`)
    member.lacksEtcd = false
  }
  for (const { member, own, offered, source, isReplaceable } of takesFixes ? equipped : []) {
    if (own.version === '' || !isLater(offered, own)) continue
    if (isReplaceable && minorOf(own) === minorOf(offered)) {
      job.note(`${member} gets the release's etcd ${offered.version} in the place of ${own.version}.`)
      member.stagedEtcd = source
    } else job.note(`${member} keeps etcd ${own.version}. For the release's ${offered.version}, see ${GUIDE}.`)
  }
}

/** Replaces the program atomically. */
export const etcdSwap = (source: string): Swap => ({
  beforeStop: `install -D -m 755 ${source} ${ETCD}.new; sync ${ETCD}.new`,
  whileStopped: (replaceFiles) => `mv -f ${ETCD}.new ${ETCD}; sync ${FOLDER}\n${replaceFiles}`,
})

/** A program that a package, a link or the operator's own script provides is not ours to replace. */
async function programsOf(member: Service, services: readonly Service[]) {
  const isStaged = services.some(({ node, hasStagedRelease }) => node.id === member.node.id && hasStagedRelease)
  const source = `${isStaged ? NEXT : CURRENT}/node/bin/etcd`
  const printed = await member.run(`PATH=/usr/local/sbin:${FOLDER}:$PATH
    own=$(systemctl show -p ExecStart etcd | sed -n 's/.*{ path=\\([^ ]*\\) .*/\\1/p')
    own=$(command -v "\${own:-etcd}" || true)
    if [ "$own" = ${ETCD} ] && [ ! -L ${ETCD} ]; then echo replaceable; fi
    [ "\${own##*/}" = etcd ] || own=etcd
    echo own $("$own" --version)
    if [ -e ${source} ]; then facts=$(${source} --version); echo offered $facts; fi`)
  const buildOf = (name: string): Build => {
    const line = new RegExp(`^${name} .*etcd Version: (\\S+) .*Go Version: (\\S+)`, 'm')
    const [, version = '', goVersion = ''] = line.exec(printed) ?? []
    return { version, goVersion }
  }
  return {
    member,
    source,
    own: buildOf('own'),
    offered: buildOf('offered'),
    isReplaceable: /^replaceable$/m.test(printed),
  }
}
