// One TCP connection of a load: all connections of the process receive into one buffer, nothing is allocated per read.
//
// A lost connection, or an error that its receiver throws, rejects `failure`. If the load does not await that, its
// process ends with the error.

import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

const receiveBuffer = Buffer.allocUnsafe(512 * 1024)

/** The bytes are gone when the call returns. */
export type Receive = (bytes: Buffer) => void

/** A broker's TLS listener, on the host of its bootstrap address. */
export interface TlsTarget {
  readonly port: number
  /** The authority of its certificate, in PEM. */
  readonly ca: string
}

export class Connection {
  /** Never resolves. */
  readonly failure: Promise<never>
  readonly #socket: Socket
  #closing = false

  private constructor(socket: Socket) {
    this.#socket = socket
    this.failure = new Promise((_, reject) => {
      socket.on('close', () => {
        if (!this.#closing) reject(socket.errored ?? new Error('the broker has closed a connection'))
      })
    })
  }

  static open(bootstrap: string, receive: Receive, tls?: TlsTarget): Promise<Connection> {
    const [host = '', port] = bootstrap.split(':')
    return new Promise((resolve, reject) => {
      const callback = (size: number): boolean => {
        try {
          receive(receiveBuffer.subarray(0, size))
        } catch (error) {
          socket.destroy(error instanceof Error ? error : new Error(String(error)))
        }
        return true
      }
      const options = { host, port: Number(port), onread: { buffer: receiveBuffer, callback } }
      const socket = (tls === undefined ? connect(options) : connectTls({ ...options, ...tls })).setNoDelay(true)
      socket.on('error', reject) // once it is open, 'close' follows and tells
      socket.on(tls === undefined ? 'connect' : 'secureConnect', () => resolve(new Connection(socket)))
    })
  }

  /** Goes out in a system call of its own, as a client's requests do that are ready one after the other. */
  write(frame: Buffer): void {
    this.#socket.write(frame)
  }

  /** For a thread that writes by itself (pacer.ts). Node has no public name for it. */
  get descriptor(): number {
    return Reflect.get(Reflect.get(this.#socket, '_handle'), 'fd')
  }

  close(): void {
    this.#closing = true
    this.#socket.destroy()
  }
}

/** Cuts what comes into answers, for answers that are small; those of Fetch are never assembled (fetch-scanner.ts). */
export function splitFrames(onFrame: (frame: Buffer) => void): Receive {
  let rest: Buffer = Buffer.alloc(0)
  return (bytes) => {
    let all = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
    while (all.length >= 4) {
      const end = 4 + all.readInt32BE(0)
      if (all.length < end) break
      onFrame(all.subarray(4, end))
      all = all.subarray(end)
    }
    rest = all.length === 0 ? all : Buffer.from(all) // a copy: the receive buffer is used again
  }
}
