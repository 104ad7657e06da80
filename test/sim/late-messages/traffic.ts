// Decodes the messages between the nodes of a simulation, and holds chosen ones back. As in TCP, a held message holds
// all that follows it in its direction of its connection, including the end of that connection.

import type { Endpoint, Sent } from '../../../host/simulated/endpoint.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import { type Api, apiByKey, apis } from '../../../protocol/apis.ts'
import { RequestHeader } from '../../../protocol/messages/headers.ts'
import { Reader } from '../../../protocol/reader.ts'
import { decodeResponse } from '../../harness/frames.ts'

const CONTROLLER_PORT = 9093
/** A node may drop the requests of a closed connection, so a held end leaves it this time to act on them. */
const END_DELAY_MS = 20
/** Heartbeats, probes of the network, and polls of figures. */
const PERIODIC = /^(BrokerHeartbeat|CheckPath|Metadata|ReadPadding|DescribeNode|MeasureQueues|ListWaitingLetters)$/

export interface Message {
  readonly from: number
  readonly to: number
  /** The API, the private call, or `MetadataFetch`. */
  readonly kind: string
  readonly isRequest: boolean
  readonly isWithController: boolean
  /** A periodic call, a fetch that names no partition, or a response without records. */
  readonly isIdle: boolean
  /** The decoded request, also of a response. */
  readonly request
  readonly response?
}

interface Hold {
  readonly matches: (message: Message) => boolean
}

/** One direction of a connection. */
interface Stream {
  unread: Buffer
  /** The requests that await their responses. */
  readonly requests: { api: Api; version: number; message: Message }[]
  readonly waiting: { readonly holds: Hold[]; readonly sent: Sent; readonly arrive: () => void }[]
}

export const labelOf = ({ from, to, kind, isRequest, isIdle }: Message): string =>
  `${from}>${to} ${isIdle ? 'idle ' : ''}${kind} ${isRequest ? 'request' : 'response'}`

export class Traffic {
  /** Each is called when a message would arrive, whether or not it is held. */
  readonly observers: ((message: Message) => void)[] = []
  readonly #simulation: Simulation
  readonly #streams = new Map<Endpoint, Stream>()
  readonly #holds = new Set<Hold>()

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    simulation.network.intercept = (sender, sent, arrive) => this.#intercept(sender, sent, arrive)
  }

  /** Holds each message that matches. Returns the function that ends the hold and delivers them. */
  hold(matches: Hold['matches']): () => void {
    const hold = { matches }
    this.#holds.add(hold)
    return () => {
      if (!this.#holds.delete(hold)) return
      this.#simulation.schedule(0, () => {
        for (const stream of this.#streams.values()) this.#flush(stream)
      })
    }
  }

  #intercept(sender: Endpoint, sent: Sent, arrive: () => void): void {
    if (Number.isNaN(idOf(sender) + idOf(sender.peer))) {
      arrive()
      return
    }
    const stream = this.#streamOf(sender)
    const messages = sent === 'end' ? [] : this.#read(sender, sent)
    for (const message of messages) for (const observe of this.observers) observe(message)
    const holds = [...this.#holds].filter(({ matches }) => messages.some(matches))
    if (holds.length + stream.waiting.length === 0) arrive()
    else stream.waiting.push({ holds, sent, arrive })
  }

  #flush({ waiting }: Stream): void {
    while (waiting[0]?.holds.every((hold) => !this.#holds.has(hold))) {
      const { sent, arrive } = waiting.shift()!
      if (sent === 'end') this.#simulation.schedule(END_DELAY_MS, arrive)
      else arrive()
    }
  }

  #streamOf(sender: Endpoint): Stream {
    const stream = this.#streams.get(sender) ?? { unread: Buffer.alloc(0), requests: [], waiting: [] }
    this.#streams.set(sender, stream)
    return stream
  }

  /** Returns the messages that these bytes complete. */
  #read(sender: Endpoint, bytes: Uint8Array): Message[] {
    const stream = this.#streamOf(sender)
    const messages: Message[] = []
    stream.unread = Buffer.concat([stream.unread, bytes])
    while (stream.unread.length >= 4 && stream.unread.length >= 4 + stream.unread.readInt32BE()) {
      const frame = stream.unread.subarray(4, 4 + stream.unread.readInt32BE())
      stream.unread = stream.unread.subarray(4 + frame.length)
      const isRequest = sender.remote.port < sender.local.port
      messages.push(isRequest ? this.#request(sender, frame) : this.#response(sender, frame))
    }
    return messages
  }

  #request(sender: Endpoint, frame: Buffer): Message {
    const api: Api = apiByKey(frame.readInt16BE(0)) ?? apis.MilenaCall
    const version = frame.readInt16BE(2)
    const reader = new Reader(frame)
    RequestHeader.decode(reader, api.requestHeaderVersion(version))
    const request = api.request.decode(reader, version)
    const isWithController = sender.remote.port === CONTROLLER_PORT
    const isFetch = api.name === 'Fetch'
    const kind = isFetch && isWithController ? 'MetadataFetch' : (request.callName ?? api.name)
    const isIdle = PERIODIC.test(kind) || (isFetch && (isWithController || request.topics.length === 0))
    const [from, to] = [idOf(sender), idOf(sender.peer)]
    const message = { from, to, kind, isRequest: true, isWithController, isIdle, request }
    this.#streamOf(sender).requests.push({ api, version, message })
    return message
  }

  #response(sender: Endpoint, frame: Buffer): Message {
    const { api, version, message } = this.#streamOf(sender.peer).requests.shift()!
    const response = decodeResponse(api.name, version, frame)
    const isIdle = api.name === 'Fetch' ? !hasNews(response) : message.isIdle
    return { ...message, from: message.to, to: message.from, isRequest: false, isIdle, response }
  }
}

/** NaN for a client's machine. */
const idOf = ({ local }: Endpoint): number => Number(/^node(\d+)$/.exec(local.host)?.[1])

const hasNews = ({ responses }): boolean =>
  responses
    .flatMap(({ partitions }) => partitions)
    .some(({ records, divergingEpoch }) => records?.length > 0 || divergingEpoch.endOffset >= 0n)
