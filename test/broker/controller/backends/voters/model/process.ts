// The process of a member, from its flags to its end. It shares its node's thread, and so its pauses and its death.

import { crc32 } from 'node:zlib'
import { getFromMember } from '../../../../../../broker/controller/backends/voters/member/peer-http.ts'
import { DiskError } from '../../../../../../host/disk.ts'
import type { EtcdProcess } from '../../../../../../host/local-etcd.ts'
import type { Connection } from '../../../../../../host/network.ts'
import { sleep } from '../../../../../../host/scheduling/sleep.ts'
import type { SimulatedHost, SimulatedNode } from '../../../../../../host/simulated/node.ts'
import { type ModelRequest, requestIn } from '../../etcd/model-http.ts'
import { type Database, respondToClient, respondToPeer } from './gateway.ts'
import { BOOTSTRAP, type Listed } from './machine.ts'
import { Member } from './member.ts'
import type { Sockets } from './sockets.ts'
import { Wal } from './wal.ts'

const MAX_START_MS = 20

export interface ProcessOptions {
  readonly node: SimulatedNode
  readonly sockets: Sockets
  readonly database: Database
  readonly args: readonly string[]
  readonly directory: string
  readonly onLine: (line: string) => void
}

export class ModelProcess implements EtcdProcess {
  readonly ended: Promise<string>
  /** null until it has opened its log. */
  member: Member | null = null
  readonly #options: ProcessOptions
  readonly #host: SimulatedHost
  readonly #flags: Readonly<Record<string, string>>
  readonly #end = Promise.withResolvers<string>()
  /** Each releases what the process holds. */
  readonly #held = new Set<() => void>()
  #hasEnded = false

  constructor(options: ProcessOptions) {
    this.#options = options
    this.#host = options.node.host as SimulatedHost
    this.#flags = Object.fromEntries(options.args.map((arg) => /^--(.*?)=(.*)$/.exec(arg)!.slice(1)))
    this.ended = this.#end.promise
    this.#start().catch((error) => {
      if (!(error instanceof DiskError)) throw error
      this.#fail(`fatal: cannot open the log: ${error.text}`)
    })
  }

  get isRunning(): boolean {
    return !this.#hasEnded && this.#host.isAlive
  }

  stop(): void {
    void Promise.resolve(this.isRunning && this.member?.prepareStop()).then(() => this.#exit('SIGTERM'))
  }

  kill(): void {
    this.#exit('SIGKILL')
  }

  async #start(): Promise<void> {
    const host = this.#host
    const flags = this.#flags
    const dataPath = flags['data-dir']!
    await sleep(host.timers, 1 + host.random.below(MAX_START_MS))
    if (!this.isRunning) return
    if (!Wal.exists(host.disk, dataPath)) {
      const urls = flags['initial-cluster']!.split(',').map((one) => one.split('=')[1]!)
      const isNew = flags['initial-cluster-state'] === 'new'
      const idOf = (url: string) => String(crc32(`${flags['initial-cluster-token']} ${url}`))
      const peers = isNew ? Object.fromEntries(urls.map((url) => [idOf(url), url])) : await this.#askForMembers(urls)
      if (!this.isRunning) return
      const id = Object.keys(peers).find((one) => peers[one] === flags['listen-peer-urls'])!
      const entries = isNew ? [{ term: 1, command: { path: BOOTSTRAP, request: peers } }] : []
      const first = [
        { after: 0, entries },
        { term: entries.length, vote: null, commit: entries.length },
      ]
      Wal.create(host.disk, dataPath, { id, peers: isNew ? {} : peers }, first)
    }
    host.disk.open(this.#pathOf(flags['listen-client-urls']!), 'write').close()
    const wal = new Wal(this.#options.node, dataPath)
    this.#held.add(() => wal.close())
    if (wal.identity === undefined) return this.#fail('fatal: failed to read WAL: crc mismatch')
    const member = new Member({
      host,
      wal,
      heartbeatMs: Number(flags['heartbeat-interval']),
      connect: async (url) => this.#hold(await this.#connect(url)),
      exit: (fatal) => this.#fail(fatal),
    })
    this.member = member
    member.isRunning = this.isRunning
    if (!this.isRunning) return
    const around = { database: this.#options.database, newId: () => String(2 ** 32 + host.random.below(2 ** 30)) }
    this.#listen(flags['listen-peer-urls']!, async (request) => respondToPeer(member, request))
    this.#listen(flags['listen-client-urls']!, (request) => respondToClient(member, request, around))
  }

  /** The first member that responds tells a new one its id. Ends the process if it does not list exactly `urls`. */
  async #askForMembers(urls: readonly string[]): Promise<Record<string, string>> {
    for (const url of urls.filter((one) => one !== this.#flags['listen-peer-urls']).sort()) {
      const response = await getFromMember(this.#host, this.#connect(url), '/members')
      if (response === null) continue
      const peers = (JSON.parse(response) as [string, Listed][]).map(([id, member]) => [id, member.url] as const)
      const isSame = peers.length === urls.length && peers.every(([, one]) => urls.includes(one))
      if (!isSame) this.#fail('fatal: discovery failed: error validating peerURLs')
      return Object.fromEntries(peers)
    }
    this.#fail('fatal: discovery failed: cannot fetch cluster info from peer urls')
    return {}
  }

  #listen(url: string, respond: (request: ModelRequest) => Promise<string>): void {
    const onConnection = (connection: Connection) => {
      const release = () => connection.destroy()
      this.#held.add(release)
      let received = ''
      connection.start({
        onBytes: (bytes) => {
          received += Buffer.from(bytes).toString('latin1')
          if (received.startsWith('[')) return this.member!.peers.read(connection, received)
          const request = requestIn(received)
          if (request === null) return
          received = ''
          void respond(request).then((response) => connection.write([Buffer.from(response)]))
        },
        onDrain: () => {},
        onClose: () => this.#held.delete(release),
      })
    }
    this.#held.add(this.#options.sockets.listen(this.#pathOf(url), onConnection))
  }

  #pathOf(url: string): string {
    return `${this.#options.directory}/${url.slice('unix://'.length)}`
  }

  #connect(url: string): Promise<Connection> {
    return this.#options.sockets.connect(this.#pathOf(url))
  }

  #hold(connection: Connection): Connection {
    if (this.#hasEnded) connection.destroy()
    else this.#held.add(() => connection.destroy())
    return connection
  }

  #fail(fatal: string): void {
    if (!this.#hasEnded) this.#options.onLine(fatal)
    this.#exit('exit code 1')
  }

  #exit(how: string): void {
    if (!this.isRunning) return
    this.#hasEnded = true
    if (this.member !== null) this.member.isRunning = false
    for (const release of this.#held) release()
    this.#end.resolve(`its process ended with ${how}`)
  }
}
