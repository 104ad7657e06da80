// etcd's JSON gateway on the simulated machines `etcd1`, `etcd2`, …, with the faults that clients meet. The members
// share one store; it serves while a majority of them is up. Partition a machine as any other.

// A broker imports this module on demand, which a simulation cannot wait for.
import '../../../../../broker/controller/backends/etcd-backend.ts'
import type { Host } from '../../../../../host/host.ts'
import type { Connection } from '../../../../../host/network.ts'
import type { Simulation } from '../../../../../host/simulated/simulation.ts'
import { ModelAuth } from './model-auth.ts'
import { chunked, errorResponse, type ModelRequest, requestIn, sized } from './model-http.ts'
import { ModelStore, Refusal } from './model-store.ts'

const PORT = 2379
/** etcd looks for expired leases at this interval. */
const LEASE_CHECK_MS = 500

export const urlOf = (member: string): string => `http://${member}:${PORT}`
const idOf = (member: string): number => 0xabc0 + Number(member.slice('etcd'.length))

interface Received extends ModelRequest {
  readonly member: string
}

export class EtcdModel {
  readonly store: ModelStore
  readonly auth = new ModelAuth()
  /** Members that refuse every request, with the code of etcd 3.6. They still count for the quorum. */
  readonly learners = new Set<string>()
  /** Members that refuse writes, as one does that has fallen behind in applying them. */
  readonly overloaded = new Set<string>()
  /** Members whose disks hang. They serve only their metrics, as etcd 3.4 does on a frozen file system. */
  readonly hung = new Set<string>()
  /** Requests that arrive now are never responded to, as while etcd's leader is frozen and not replaced yet. */
  isHolding = false
  /** The names of the members' machines. */
  readonly members: readonly string[]
  /** The members that etcd lists. */
  listed: readonly string[]
  /** Of each member's database, whose quota is 100 MiB. */
  size = 1024 * 1024
  /** A request takes effect after a delay in this range, and its response follows after another. */
  delayMs: readonly [number, number] = [0, 1]
  /** The chance of a 503 for a request that takes effect all the same, which it may do up to two seconds later. */
  unknownOutcomeChance = 0
  /** Called with the body of each request just after it has taken effect. */
  onRequest: (body: string) => void = () => {}
  readonly #simulation: Simulation
  readonly #up = new Set<string>()

  constructor(simulation: Simulation, memberCount = 1) {
    this.#simulation = simulation
    this.store = new ModelStore(() => simulation.nowMs)
    this.members = Array.from({ length: memberCount }, (_, index) => `etcd${index + 1}`)
    this.listed = this.members
    this.start()
    this.#checkLeases()
  }

  /** The value for milena.etcd.endpoints. */
  get endpoints(): string {
    return this.members.map(urlOf).join(',')
  }

  /** Starts those of the members that are down. */
  start(members = this.members): void {
    const hadQuorum = this.#hasQuorum
    for (const name of members.filter((one) => !this.#up.has(one))) {
      const host = this.#simulation.node(name).restart()
      void host.network.listen({ host: name, port: PORT }, (connection) => this.#serve(name, host, connection))
      this.#up.add(name)
    }
    if (!hadQuorum) this.store.renewLeases()
  }

  /** kill -9; nothing that was committed is lost. */
  kill(members = this.members): void {
    for (const name of members) if (this.#up.delete(name)) this.#simulation.node(name).kill()
  }

  /** Revokes every lease although it is renewed, as a thawed etcd leader before 3.4.31 may. */
  revokeLeases(): void {
    this.store.expireLeases(Number.POSITIVE_INFINITY)
  }

  get #hasQuorum(): boolean {
    return 2 * this.#up.size > this.members.length
  }

  #checkLeases(): void {
    if (this.#hasQuorum && !this.isHolding) this.store.expireLeases()
    this.#simulation.schedule(LEASE_CHECK_MS, () => this.#checkLeases())
  }

  #serve(member: string, host: Host, connection: Connection): void {
    let received = ''
    let isOpen = true
    connection.start({
      onBytes: (bytes) => {
        received += Buffer.from(bytes).toString('latin1')
        const request = requestIn(received)
        if (request === null) return
        received = ''
        this.#handle(host, { member, ...request }, (response) => {
          if (isOpen) connection.write([Buffer.from(response)])
        })
      },
      onDrain: () => {},
      onClose: () => {
        isOpen = false
      },
    })
  }

  #handle(host: Host, received: Received, send: (response: string) => void): void {
    if (this.isHolding || (this.hung.has(received.member) && received.path !== '/metrics')) return
    const { random } = host
    const delay = () => this.delayMs[0] + random.below(this.delayMs[1] - this.delayMs[0] + 1)
    if (this.unknownOutcomeChance > 0 && random.below(1000) < 1000 * this.unknownOutcomeChance) {
      this.#simulation.schedule(random.below(2) * random.below(2000), () => this.#execute(received))
      host.timers.after(delay(), () => send(errorResponse(new Refusal(14, 503, 'request timed out'))))
      return
    }
    host.timers.after(delay(), () => {
      const response = this.#execute(received)
      host.timers.after(delay(), () => send(response))
    })
  }

  #execute({ member, path, token, body }: Received): string {
    const { store } = this
    const request = JSON.parse(body)
    const unary = (fields: object) =>
      sized(JSON.stringify({ header: { ...store.header, member_id: String(idOf(member)) }, ...fields }))
    if (path === '/metrics') {
      const peers = this.members
        .filter((one) => one !== member)
        .map((one) => {
          const labels = `Local="${idOf(member).toString(16)}",Remote="${idOf(one).toString(16)}"`
          return `etcd_network_active_peers{${labels}} ${Number(this.#up.has(one))}`
        })
      const sizes = [`etcd_mvcc_db_total_size_in_bytes ${this.size}`, 'etcd_server_quota_backend_bytes 1.048576e+08']
      const raft = [`etcd_server_has_leader ${Number(this.#hasQuorum)}`, 'etcd_disk_wal_fsync_duration_seconds_count 9']
      return sized(`${[...sizes, ...raft, ...peers].join('\n')}\n`)
    }
    const describe = (one: string) => ({
      ID: String(idOf(one)),
      clientURLs: [urlOf(one)],
      isLearner: this.learners.has(one),
    })
    const routes: Readonly<Record<string, () => string>> = {
      '/v3/auth/authenticate': () => unary({ token: this.auth.logIn(request) }),
      '/v3/cluster/member/list': () => unary({ members: this.listed.map(describe) }),
      '/v3/maintenance/status': () =>
        unary({ dbSize: String(this.size), ...(store.isFull && { errors: ['memberID:1 alarm:NOSPACE '] }) }),
      '/v3/kv/txn': () => unary(store.txn(request)),
      '/v3/kv/range': () => unary(store.range(request)),
      '/v3/lease/grant': () => unary(store.grant(Number(request.TTL))),
      '/v3/lease/revoke': () => unary(store.revoke(request.ID)),
      '/v3/lease/keepalive': () => chunked(200, { result: { header: store.header, ...store.keepAlive(request.ID) } }),
    }
    try {
      if (this.learners.has(member)) throw new Refusal(9, 400, 'rpc not supported for learner')
      if (!this.#hasQuorum) throw new Refusal(14, 503, 'no leader')
      if (this.overloaded.has(member) && isWrite(path, body)) throw new Refusal(8, 429, 'too many requests')
      if (path.startsWith('/v3/kv/')) this.auth.authorize(token)
      const response = routes[path]!()
      this.onRequest(body)
      return response
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      return errorResponse(error, path)
    }
  }
}

const isWrite = (path: string, body: string) => /grant|revoke|authenticate/.test(path) || /_put|_delete/.test(body)
