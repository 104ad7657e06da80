// A member's streams to the other members, on which each line is a message. Messages can be lost, but keep their order.

import { type Connection, NetworkError } from '../../../../../../host/network.ts'

/** A member opens at most one stream to a peer in this time. */
const REDIAL_MS = 250

export interface PeersOptions<Message> {
  readonly id: string
  readonly nowMs: () => number
  /** To the socket of that member. null if the member is unknown. */
  readonly connect: (id: string) => Promise<Connection> | null
  readonly onMessage: (fromId: string, message: Message) => void
}

export class Peers<Message> {
  readonly #options: PeersOptions<Message>
  /** By member id, the latest stream, whoever has opened it. So a peer that has restarted is reached at once. */
  readonly #streams = new Map<string, Connection>()
  readonly #dialledMs = new Map<string, number>()

  constructor(options: PeersOptions<Message>) {
    this.#options = options
  }

  send(toId: string, message: Message): void {
    const line = Buffer.from(`${JSON.stringify([this.#options.id, message])}\n`, 'latin1')
    const stream = this.#streams.get(toId)
    if (stream !== undefined) return void stream.write([line])
    const nowMs = this.#options.nowMs()
    if (nowMs < (this.#dialledMs.get(toId) ?? -Infinity) + REDIAL_MS) return
    this.#dialledMs.set(toId, nowMs)
    this.#options.connect(toId)?.then(
      (opened) => {
        this.#streams.set(toId, opened)
        this.read(opened, '', true)
        opened.write([line])
      },
      (error) => {
        if (!(error instanceof NetworkError)) throw error
      },
    )
  }

  /** Takes a connection over, of which `received` has been read. */
  read(stream: Connection, received: string, isKnown = false): void {
    const onText = (text: string) => {
      const lines = (received + text).split('\n')
      received = lines.pop()!
      for (const [fromId, message] of lines.map((line) => JSON.parse(line))) {
        if (!isKnown || !this.#streams.has(fromId)) this.#streams.set(fromId, stream)
        isKnown = true
        this.#options.onMessage(fromId, message)
      }
    }
    stream.start({
      onBytes: (bytes) => onText(Buffer.from(bytes).toString('latin1')),
      onDrain: () => {},
      onClose: () => {
        for (const [id, one] of this.#streams) if (one === stream) this.#streams.delete(id)
      },
    })
    onText('')
  }
}
