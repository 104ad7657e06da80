// The Unix sockets of one simulated machine. Their bytes take no time and no event of the simulation.

import { DiskError } from '../../../../../../host/disk.ts'
import type { SocketDirectory } from '../../../../../../host/local-etcd.ts'
import { type Connection, type ConnectionEvents, NetworkError } from '../../../../../../host/network.ts'
import type { SimulatedHost } from '../../../../../../host/simulated/node.ts'

const NO_ADDRESS = { host: '', port: 0 }

type OnConnection = (connection: Connection) => void

export class Sockets {
  readonly #host: SimulatedHost
  readonly #listeners = new Map<string, OnConnection>()

  constructor(host: SimulatedHost) {
    this.#host = host
  }

  /** Returns the function that stops listening. */
  listen(path: string, onConnection: OnConnection): () => void {
    this.#listeners.set(path, onConnection)
    return () => this.#listeners.delete(path)
  }

  async connect(path: string): Promise<Connection> {
    const onConnection = this.#listeners.get(path)
    if (onConnection === undefined) throw new NetworkError('ECONNREFUSED', 'connection refused')
    const [client, server] = [new PipeEnd(this.#host), new PipeEnd(this.#host)]
    client.peer = server
    server.peer = client
    onConnection(server)
    return client
  }

  async createDirectory(path: string): Promise<SocketDirectory> {
    try {
      this.#host.disk.makeDirectory(path)
    } catch (error) {
      throw error instanceof DiskError ? new NetworkError(error.reason, error.message) : error
    }
    const closers: (() => void)[] = []
    return {
      path,
      listen: async (name, onConnection) => void closers.push(this.listen(`${path}/${name}`, onConnection)),
      close: () => {
        for (const close of closers) close()
      },
    }
  }
}

class PipeEnd implements Connection {
  readonly local = NO_ADDRESS
  readonly remote = NO_ADDRESS
  peer!: PipeEnd
  readonly #host: SimulatedHost
  #received: (Uint8Array | 'end')[] = []
  #events: ConnectionEvents | null = null
  #isPaused = false
  #isClosed = false
  #isDeliveryDue = false

  constructor(host: SimulatedHost) {
    this.#host = host
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    this.#deliverSoon()
  }

  write(chunks: readonly Uint8Array[]): boolean {
    if (!this.#isClosed && !this.peer.#isClosed) this.peer.#receive(Buffer.concat(chunks))
    return true
  }

  unsentSize(): number {
    return 0
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#deliverSoon()
  }

  end(): void {
    this.destroy()
  }

  reset(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#isPaused = false
    this.#received = []
    this.#receive('end')
    if (!this.peer.#isClosed) this.peer.#receive('end')
  }

  #receive(sent: Uint8Array | 'end'): void {
    this.#received.push(sent)
    this.#deliverSoon()
  }

  #deliverSoon(): void {
    if (this.#isDeliveryDue) return
    this.#isDeliveryDue = true
    queueMicrotask(() => this.#host.dispatch(() => this.#deliver()))
  }

  #deliver(): void {
    this.#isDeliveryDue = false
    while (this.#events !== null && !this.#isPaused && this.#received.length > 0) {
      const sent = this.#received.shift()!
      if (sent === 'end') {
        this.#isClosed = true
        this.#events.onClose(null)
      } else this.#events.onBytes(sent)
    }
  }
}
