// Which etcd a voter may run. A quorum has the version of its oldest member, and never goes back. A member may have
// that minor version or the next. An older one refuses the data. A newer one writes entries to the shared log at which
// the others crash, again at each of their starts. Source: etcd's guides to upgrades.

import type { EtcdProgram } from '../../../../../host/local-etcd.ts'

export const ETCD_MANUAL = 'docs/guides/cluster.md'
/** A quorum has version 3.0 until it has heard from all its members. */
const FIRST_DECIDED = '3.4'
/**
 * Earlier releases can corrupt a database that receives a snapshot while it is defragmented. Only the last patches of
 * 3.4 and 3.5 have the fix too, and Debian's packages lack it.
 */
const FIRST_FOR_PRODUCTION = '3.6.5'
/** By a quorum's minor version, the release that all its members need before one of them takes the next minor. */
const UPGRADES_FROM: Readonly<Record<string, string>> = { '3.5': '3.5.26', '3.6': '3.6.11' }

export interface KnownVersions {
  /** That of the quorum, as the voter's data or another member has it. null for a quorum that is being bootstrapped. */
  readonly quorum: string | null
  /** The etcd of each other voter that has told it, by node id. */
  readonly others: ReadonlyMap<number, string>
}

const isBefore = (version: string, other: string) => version.localeCompare(other, 'en', { numeric: true }) < 0
const minorOf = (version: string) => version.split('.').slice(0, 2).join('.')

/** How many minor versions `version` is ahead. Another major version is out of every range. */
function stepsAhead(version: string, other: string): number {
  const [[major, minor], [otherMajor, otherMinor]] = [version.split('.').map(Number), other.split('.').map(Number)]
  return major === otherMajor ? minor! - otherMinor! : (major! - otherMajor!) * Number.POSITIVE_INFINITY
}

export const isForTrials = (version: string): boolean => isBefore(version, FIRST_FOR_PRODUCTION)

/** null unless `text` is a version that a quorum has decided on. */
export const quorumVersionIn = (text: unknown): string | null =>
  typeof text === 'string' && /^\d{1,4}\.\d{1,4}\.\d{1,4}$/.test(text) && !isBefore(text, FIRST_DECIDED) ? text : null

/** Whether this etcd would begin or continue an upgrade that depends on the other members' patch releases. */
export const dependsOnOthers = (version: string, quorum: string | null): boolean =>
  quorum !== null && stepsAhead(version, quorum) === 1 && minorOf(quorum) in UPGRADES_FROM

/**
 * Why the voters should stay on the quorum's minor version; null if they may take the next. This is no reason to refuse
 * a member, which may have run the newer etcd before, and which the others may need for their quorum.
 */
export function upgradeObstacle({ quorum, others }: KnownVersions): string | null {
  const first = UPGRADES_FROM[minorOf(quorum ?? '')]
  const [nodeId, other] = [...others].find(([, one]) => first !== undefined && isBefore(one, first)) ?? []
  return other === undefined ? null : `voter ${nodeId} has etcd ${other}, and an upgrade should begin from ${first}`
}

/** Why this etcd must not run, and the remedy; null if it may. */
export function refusalOf({ version, path }: EtcdProgram, { quorum, others }: KnownVersions): string | null {
  const own = `its etcd ${version} (${path})`
  if (quorum === null) {
    const [nodeId, other] = [...others].find(([, one]) => Math.abs(stepsAhead(version, one)) > 1) ?? []
    if (other === undefined) return null
    const remedy = 'run all voters from the same archive or image of Milena, or give them the same etcd'
    return `${own} cannot work with the etcd ${other} of voter ${nodeId}: ${remedy}`
  }
  const [steps, wanted] = [stepsAhead(version, quorum), `etcd ${minorOf(quorum)}`]
  if (steps === 0 || steps === 1) return null
  const remedy =
    steps > 0
      ? `install ${wanted} on this node's PATH, and then move all voters to the newer etcd as ${ETCD_MANUAL} says`
      : `run this node from the archive or image that the other voters use, or install ${wanted} on its PATH`
  return `${own} is too ${steps > 0 ? 'new' : 'old'} for the voters' data, which is that of ${wanted}: ${remedy}`
}
