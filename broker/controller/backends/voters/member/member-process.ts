// One run of a voter's etcd member. It listens only on two Unix sockets. Its URLs name sockets in its working
// directory, where those of the other members are tunnels, so etcd never learns an address and none can go stale.

import type { Host } from '../../../../../host/host.ts'
import type { EtcdProcess, EtcdProgram, LocalEtcd } from '../../../../../host/local-etcd.ts'
import { within } from '../../../../../host/scheduling/sleep.ts'
import type { BrokerConfig } from '../../../../config/broker-config.ts'
import { parseObject } from '../../etcd/response.ts'
import { getFromMember } from './peer-http.ts'

const ELECTION_TIMEOUT = 'controller.quorum.election.timeout.ms'
/** A leader that dies is replaced after one to two of these. The upper bound is etcd's. */
const ELECTION_MS = { usual: 500, min: 100, max: 50_000 }
/** The fewest that etcd allows. */
const HEARTBEATS_PER_ELECTION = 5
/** A leader hands over within milliseconds, but would wait for seconds if the others stop at the same time. */
const STOP_MS = 1000
const MAX_REASON_LENGTH = 400

/** The last words of a member that another start cannot help, as etcd 3.4 to 3.7 have them. */
const UNUSABLE = /permanently removed|crc|corrupt|checksum|database|snap|\bwal|proto:|panic|fatal error: fault/i
/** A new member would meet these too. */
const OF_MACHINE =
  /no space|quota|too many open|permission|read-only|input\/output|out of memory|version|downgrade|flag|locked/i

/** etcd 3.4 takes only URLs with a port, which becomes a part of the socket's name. */
export const peerSocket = (nodeId: number): string => `voter-${nodeId}:0`
export const peerUrl = (nodeId: number): string => `unix://${peerSocket(nodeId)}`
export const nodeIdOfPeerUrl = (url: string): number => Number(/^unix:\/\/voter-(\d+):0$/.exec(url)?.[1] ?? -1)
export const CLIENT_SOCKET = 'client:0'

export interface MemberOptions {
  readonly host: Host
  readonly etcd: LocalEtcd
  readonly program: EtcdProgram
  readonly config: BrokerConfig
  readonly dataPath: string
  readonly socketPath: string
  /** These three count only at a first start. */
  readonly memberIds: readonly number[]
  readonly quorumId: string
  readonly isInitialVoter: boolean
}

export interface MemberEnd {
  readonly reason: string
  /** Its data is damaged, or the quorum has removed it. */
  readonly isUnusable: boolean
}

export class MemberProcess {
  readonly ended: Promise<MemberEnd>
  isRunning = true
  readonly #options: MemberOptions
  readonly #child: EtcdProcess
  #fatal: string | null = null
  #stopReason: string | undefined

  constructor(options: MemberOptions) {
    const { host, etcd, program, socketPath } = options
    // etcd 3.4 does not replace the socket that a killed member has left.
    host.disk.remove(`${socketPath}/${CLIENT_SOCKET}`)
    const args = Object.entries(flagsOf(options)).map(([name, value]) => `--${name}=${value}`)
    this.#options = options
    this.#child = etcd.start(program, args, socketPath, (line) => this.#onLine(line))
    this.ended = this.#child.ended.then((exit) => {
      this.isRunning = false
      if (this.#stopReason !== undefined) return { reason: this.#stopReason, isUnusable: false }
      const reason = this.#fatal ?? exit
      const words = reason.replaceAll(options.dataPath, '')
      return { reason, isUnusable: UNUSABLE.test(words) && !OF_MACHINE.test(words) }
    })
  }

  /** etcd responds to other members once it has opened or created its log. At this path it needs no disk for that. */
  async isResponsive(): Promise<boolean> {
    const { host, etcd, config, socketPath } = this.#options
    const connecting = etcd.connect(`${socketPath}/${peerSocket(config.nodeId)}`)
    return (await getFromMember(host, connecting, '/raft/probing')) !== null
  }

  get hasClientSocket(): boolean {
    return this.#options.host.disk.exists(`${this.#options.socketPath}/${CLIENT_SOCKET}`)
  }

  /** `reason` stands for whatever the process says at its end. */
  async stop(reason?: string): Promise<void> {
    this.#stopReason ??= reason
    this.#child.stop()
    await within(this.#options.host.timers, STOP_MS, this.ended, null)
    this.#child.kill()
    await this.ended
  }

  /** etcd warns several times a second of a member that is down, which the list of problems reports better. */
  #onLine(line: string): void {
    this.#options.host.logger.debug('etcd', { line })
    const entry = parseObject(line)
    const text = entry === null ? line : [entry.level, entry.msg, entry.error ?? []].flat().join(': ')
    const isFatal = /^(fatal|panic|flag provided)|permanently removed|failed to verify flags/.test(text)
    if (isFatal) this.#fatal ??= text.slice(0, MAX_REASON_LENGTH)
  }
}

function flagsOf({ config, dataPath, memberIds, quorumId, isInitialVoter }: MemberOptions) {
  const wantedMs = config.isGiven(ELECTION_TIMEOUT) ? config.get(ELECTION_TIMEOUT) : ELECTION_MS.usual
  const electionMs = Math.min(ELECTION_MS.max, Math.max(ELECTION_MS.min, wantedMs))
  return {
    name: `voter-${config.nodeId}`,
    'data-dir': dataPath,
    'listen-client-urls': `unix://${CLIENT_SOCKET}`,
    'advertise-client-urls': `unix://${CLIENT_SOCKET}`,
    'listen-peer-urls': peerUrl(config.nodeId),
    'initial-advertise-peer-urls': peerUrl(config.nodeId),
    'initial-cluster': memberIds.map((id) => `voter-${id}=${peerUrl(id)}`).join(),
    'initial-cluster-token': quorumId,
    'initial-cluster-state': isInitialVoter ? 'new' : 'existing',
    'election-timeout': electionMs,
    'heartbeat-interval': Math.floor(electionMs / HEARTBEATS_PER_ELECTION),
    // A voter that returns must not depose the leader. This is the default from etcd 3.5 on.
    'pre-vote': true,
    // The check refuses a replacement while any other member is down, which five voters have to survive.
    'strict-reconfig-check': false,
    // These two bound the log in memory and on disk, where each file takes 64 MB.
    'snapshot-count': 5000,
    'max-wals': 2,
    logger: 'zap',
    'log-level': 'warn',
  }
}
