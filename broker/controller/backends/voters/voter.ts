// A node with the role controller in a cluster of voters. While the list of voters has it, it keeps an etcd member
// running (place.ts, member/) and carries that member's traffic. Otherwise it observes, and can be added (list/).
//
//   member ─ Unix socket ─▶ this node ══ controller listener ══▶ other voter ─ Unix socket ─▶ its member

import { DiskError } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import type { EtcdProgram, LocalEtcd, SocketDirectory } from '../../../../host/local-etcd.ts'
import { type Connection, NetworkError } from '../../../../host/network.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import type { ListenerAddress } from '../../../network/listeners.ts'
import { EtcdClient } from '../etcd/client.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { endpointOf, VoterAccess } from './access.ts'
import { type Announcement, type Description, listIn, listText, OTHER_QUORUM } from './calls.ts'
import type { VoterDirectory } from './directory.ts'
import type { Beginning } from './intent.ts'
import { KnownVoters } from './known-voters.ts'
import { Announcer } from './list/announcer.ts'
import { ListStore } from './list/list-store.ts'
import { Reconciler } from './list/reconciler.ts'
import { VoterRequests } from './list/requests.ts'
import { Supervisor } from './member/supervisor.ts'
import { Place } from './place.ts'
import { Tunnels } from './tunnels.ts'

/** An observer looks for an etcd that fits the quorum this often, because that starts a process. */
const PROGRAM_CHECK_MS = 10_000

export interface StoredState extends Pick<Description, 'clusterId' | 'hasMetadata'> {
  /** That of the directory for the metadata; null until it is formatted. */
  readonly directoryId: string | null
}

export interface VoterOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly beginning: Beginning
  /** This node's controller listeners, as the others are to reach them. */
  readonly endpoints: readonly ListenerAddress[]
  readonly etcd: LocalEtcd
  readonly program: EtcdProgram
  readonly directory: VoterDirectory
  readonly sockets: SocketDirectory
  /** What the node's directories hold now. */
  readonly storedState: () => StoredState
}

export class Voter {
  readonly known: KnownVoters
  readonly tunnels: Tunnels
  readonly place: Place
  /** See `Description`. */
  beginsRestore = false
  readonly #options: VoterOptions
  readonly #processId: string
  readonly #member: Supervisor
  readonly #access: VoterAccess
  readonly #client: EtcdClient
  readonly #reconciler: Reconciler
  readonly #announcer: Announcer
  readonly #requests: VoterRequests
  #programCheck = { atMs: Number.NEGATIVE_INFINITY, hindrance: null as string | null }

  constructor(options: VoterOptions) {
    const { host, config, beginning, endpoints, directory } = options
    const { nodeId } = config
    this.#options = options
    this.#processId = randomUuid(host.random)
    const known = new KnownVoters({ host, self: { nodeId, processId: this.#processId }, settings: beginning.addresses })
    this.known = known
    this.tunnels = new Tunnels(host)
    const member = new Supervisor({
      ...options,
      tunnels: this.tunnels,
      dataPath: directory.memberPath,
      voters: {
        own: () => ({ ...endpoints[0]!, nodeId }),
        others: () => known.otherIds.map((id) => known.entryOf(id)),
        openTunnel: (id, isPeer) => known.openTunnel(id, isPeer),
        etcdVersionOf: async (id) => {
          const found = await known.describe(id)
          return typeof found === 'string' ? '' : found.etcdVersion
        },
        waitReason: () => this.place.problem ?? 'it is an observer',
      },
    })
    this.#member = member
    this.#access = new VoterAccess(known, {
      nodeId,
      directoryId: () => options.storedState().directoryId,
      address: () => endpoints[0]!,
      connect: () => member.connect(false),
      changes: () => this.#requests,
      compareCopies: () => member.compareNow(),
    })
    this.#client = new EtcdClient(host, this.#access.endpoints)
    const shared = { host, nodeId, known, store: new ListStore(this.#client, known), isServing: () => member.isServing }
    const reconciler = new Reconciler({
      ...shared,
      member,
      endpointOf: (id) => endpointOf(known.entryOf(id), () => known.openTunnel(id, false)),
    })
    this.#reconciler = reconciler
    this.#requests = new VoterRequests({ ...shared, obstacle: () => reconciler.problem })
    this.#announcer = new Announcer({ ...shared, announcement: () => this.#regularAnnouncement() })
    this.place = new Place({
      ...options,
      known,
      member,
      reconciler,
      processId: this.#processId,
      describe: () => this.describe(),
      announcement: () => this.#announcement(),
    })
  }

  /** Needs `known.connectAs`. */
  start(): void {
    const { directory } = this.#options
    if (directory.quorum !== null) this.known.follow(directory.quorum)
    this.known.keepSaved((quorum) => {
      if (quorum.bootstrap.id === directory.quorum?.bootstrap.id) directory.save(quorum)
    })
    this.known.onChange(() => this.#reconciler.wake())
    this.place.start()
    this.#reconciler.wake()
    this.#announcer.wake()
  }

  async stop(): Promise<void> {
    this.#announcer.stop()
    this.#reconciler.stop()
    this.#client.close()
    await this.place.stop()
    this.tunnels.close()
    this.known.close()
  }

  get hasMember(): boolean {
    return this.#options.directory.nonce === null
  }

  /** null until the node has a member in a quorum, or observes one. */
  get access(): VoterAccess | null {
    return this.hasMember || this.place.isObserver ? this.#access : null
  }

  /** Serves DescribeVoter. */
  describe(told?: { readonly quorumId: string; readonly list: string }): Description {
    const { config, beginning, directory, storedState } = this.#options
    const toldList = listIn(told?.list ?? '')
    if (told !== undefined && toldList !== null) this.known.adopt(told.quorumId, toldList)
    const { clusterId, hasMetadata } = storedState()
    const quorum = directory.quorum && this.known.quorum
    const { source, initialVoterIds } = this.place.intent
    return {
      nodeId: config.nodeId,
      voters: quorum === null ? [...beginning.namedVoters] : this.#access.voters,
      clusterId,
      hasMetadata,
      nonce: this.place.nonce,
      bootstraps: quorum === null ? [] : [quorum.bootstrap],
      isServing: this.#member.isServing,
      hasStartedMember: this.#member.isStarted,
      beginsRestore: this.beginsRestore,
      etcdVersion: this.#member.etcdVersion,
      processId: this.#processId,
      list: listText(quorum?.list),
      intentSource: source,
      initialVoterIds: [...initialVoterIds],
    }
  }

  /** Serves AnnounceVoter. */
  async onAnnounced(announced: Announcement): Promise<string | null> {
    return this.access === null
      ? `voter ${this.#options.config.nodeId} has yet to join`
      : this.#requests.onAnnounced(announced)
  }

  /** Serves OpenTunnel. Rejects with NetworkError, whose message is the refusal. */
  async connect(toId: number, quorumId: string, isPeer: boolean): Promise<Connection> {
    const { config, directory } = this.#options
    const refuse = (reason: string) => new NetworkError('refused', reason)
    if (toId !== config.nodeId) throw refuse(`voter ${config.nodeId} responds at its address`)
    if ((directory.quorum?.bootstrap.id ?? quorumId) !== quorumId) throw refuse(OTHER_QUORUM)
    if (this.tunnels.isFull) throw refuse('it has too many connections to its etcd process')
    return this.#member.connect(isPeer)
  }

  #announcement(): Announcement {
    const { config, endpoints, storedState } = this.#options
    return {
      nodeId: config.nodeId,
      processId: this.#processId,
      quorumId: this.known.quorum!.bootstrap.id,
      directoryId: storedState().directoryId,
      endpoints: [...endpoints],
      wantsToJoin: false,
      hindrance: null,
    }
  }

  /** A voter without a member announces itself only once a majority serves, which place.ts finds out. */
  async #regularAnnouncement(): Promise<Announcement | null> {
    if (this.access === null) return null
    if (!this.place.isObserver) return this.#announcement()
    const hindrance = await this.#hindrance()
    const wantsToJoin = this.#options.config.get('controller.quorum.auto.join.enable')
    return { ...this.#announcement(), hindrance, wantsToJoin }
  }

  async #hindrance(): Promise<string | null> {
    const atMs = this.#options.host.clock.monotonic()
    if (atMs - this.#programCheck.atMs < PROGRAM_CHECK_MS) return this.#programCheck.hindrance
    const hindrance = await this.#member.chooseProgram().then(
      () => null,
      (error: unknown) => {
        if (error instanceof EtcdError || error instanceof DiskError) return error.message
        throw error
      },
    )
    this.#programCheck = { atMs, hindrance }
    return hindrance
  }
}
