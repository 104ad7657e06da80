// Chooses the etcd for the next run of a voter's member (versions.ts). The programs are looked up each time, because a
// package may be installed or upgraded while the node runs.

import type { Host } from '../../../../../host/host.ts'
import type { EtcdProgram, LocalEtcd } from '../../../../../host/local-etcd.ts'
import type { Connection } from '../../../../../host/network.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { parseObject } from '../../etcd/response.ts'
import { storedQuorumVersion } from './database-file.ts'
import { getFromMember } from './peer-http.ts'
import {
  dependsOnOthers,
  ETCD_MANUAL,
  isForTrials,
  type KnownVersions,
  quorumVersionIn,
  refusalOf,
  upgradeObstacle,
} from './versions.ts'

export interface ProgramChoiceOptions {
  readonly host: Host
  readonly etcd: LocalEtcd
  readonly program: EtcdProgram
  readonly dataPath: string
  readonly voters: {
    others(): readonly { readonly nodeId: number }[]
    openTunnel(nodeId: number, isPeer: boolean): Promise<Connection>
    etcdVersionOf(nodeId: number): Promise<string>
  }
}

const fits = (version: string, known: KnownVersions) => refusalOf({ version, path: '' }, known) === null

export class ProgramChoice {
  /** The last choice, or the program that was refused. */
  program: EtcdProgram
  readonly #options: ProgramChoiceOptions
  #hasWarned = false

  constructor(options: ProgramChoiceOptions) {
    this.#options = options
    this.program = options.program
  }

  /** Rejects with EtcdError, which names the versions and the remedy, or with DiskError. */
  async choose(): Promise<void> {
    const { host, dataPath } = this.#options
    const stored = storedQuorumVersion(host.disk, dataPath)
    const known = stored === null ? await this.#askOthers() : { quorum: stored, others: new Map() }
    let found = await this.#find(known)
    // Only an upgrade of etcd waits for every other voter, of which one may be dead.
    if (dependsOnOthers(found.version, known.quorum)) found = await this.#postponeUpgrade(found, known)
    this.program = found
    const refusal = refusalOf(found, known)
    if (refusal !== null) throw new EtcdError('refused', refusal)
    if (this.#hasWarned || !isForTrials(found.version)) return
    this.#hasWarned = true
    const advice = `production uses the etcd of Milena's archive or image; see ${ETCD_MANUAL}`
    host.logger.warn(`this voter's etcd is old, and only for trying Milena out: ${advice}`, { ...found })
  }

  /** A quorum keeps its etcd when the node gets a much newer one. A new quorum never settles for an old one. */
  async #find(known: KnownVersions): Promise<EtcdProgram> {
    const found = await this.#options.etcd.findProgram(known.quorum === null ? undefined : (one) => fits(one, known))
    if ('problem' in found) throw new EtcdError('refused', found.problem)
    return found
  }

  /** Resolves to an etcd of the quorum's minor version if the others are not ready for `newer`, and there is one. */
  async #postponeUpgrade(newer: EtcdProgram, known: KnownVersions): Promise<EtcdProgram> {
    const reason = upgradeObstacle({ ...known, others: await this.#versionsOfOthers() })
    if (reason === null) return newer
    const isCurrent = (version: string) => fits(version, known) && !dependsOnOthers(version, known.quorum)
    const found = await this.#options.etcd.findProgram(isCurrent)
    if (!('problem' in found) && isCurrent(found.version)) return found
    this.#options.host.logger.warn('this voter has only a newer etcd: upgrade the others', { ...newer, reason })
    return newer
  }

  async #versionsOfOthers(): Promise<Map<number, string>> {
    const { voters } = this.#options
    const ask = async ({ nodeId }: { nodeId: number }) => [nodeId, await voters.etcdVersionOf(nodeId)] as const
    return new Map((await Promise.all(voters.others().map(ask))).filter(([, version]) => version !== ''))
  }

  /** The first member that knows the quorum's version settles it, so a dead voter delays only a new cluster. */
  #askOthers(): Promise<KnownVersions> {
    const { host, voters } = this.#options
    const others = new Map<number, string>()
    return new Promise((resolve, reject) => {
      const ask = async ({ nodeId }: { nodeId: number }) => {
        const told = parseObject((await getFromMember(host, voters.openTunnel(nodeId, true), '/version')) ?? '')
        const quorum = quorumVersionIn(told?.etcdcluster)
        if (quorum !== null) return resolve({ quorum, others })
        const version = told?.etcdserver ?? (await voters.etcdVersionOf(nodeId))
        if (typeof version === 'string' && version !== '') others.set(nodeId, version)
      }
      Promise.all(voters.others().map(ask)).then(() => resolve({ quorum: null, others }), reject)
    })
  }
}
