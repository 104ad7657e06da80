// The private parts of node:tls that connections use. test/host/network.test.ts fails on a Node without them.

import { Socket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { TlsOptions } from '../../tls.ts'

interface ServerInternals {
  readonly _sharedCreds: { readonly context: { setAllowPartialTrustChain(): void } }
}

interface SocketInternals {
  readonly _handle?: { useUserBuffer(buffer: Uint8Array): number } | null
}

const handleOf = (socket: Socket) => (socket as SocketInternals)._handle

const contextOf = (server: Server) => (server as unknown as ServerInternals)._sharedCreds.context

/** The events of tls.Server do not say which TCP socket they concern. */
export const transportOf = (socket: TLSSocket): Socket => (socket as unknown as { _parent: Socket })._parent

/**
 * Lets a server accept a client whose own certificate is in the trust store, as Java does. tls.Server ignores the
 * option `allowPartialTrustChain`, so it is set on the server's context, each time that is made.
 */
export function trustClientsDirectly(server: Server, { trusted }: TlsOptions): void {
  if (trusted !== null) contextOf(server).setAllowPartialTrustChain()
}

/** Node gives a TLS socket's owner one record at a time, and a record holds at most this much. */
const MAX_RECORD_SIZE = 16 * 1024
let recordBuffer: Uint8Array | undefined

/** The fields in which a socket keeps its option `onread`. */
const onreadKeys = findOnreadKeys()

/**
 * Lets a socket read into one buffer for the whole process, as the option `onread` would, which node:tls ignores for a
 * socket that wraps another. Without it, each record is allocated. `onBytes` must not keep the bytes.
 *
 * A paused socket still decrypts the records that it has received. Those are copied, and come as 'data' events.
 */
export function readIntoSharedBuffer(socket: Socket, onBytes: (bytes: Uint8Array) => void): void {
  recordBuffer ??= new Uint8Array(MAX_RECORD_SIZE)
  // A closed socket has no handle, or one that returns an error.
  if (handleOf(socket)?.useUserBuffer(recordBuffer) !== 0) return
  const onRead = (size: number, buffer: Uint8Array): boolean => {
    const bytes = size === buffer.length ? buffer : buffer.subarray(0, size)
    if (socket.isPaused() || socket.readableLength > 0) return socket.push(bytes.slice())
    onBytes(bytes)
    return true
  }
  Object.assign(socket, { [onreadKeys.buffer]: recordBuffer, [onreadKeys.callback]: onRead })
}

/** Finds the fields by their values in a socket that has the option. */
function findOnreadKeys(): { readonly buffer: symbol; readonly callback: symbol } {
  const onread = { buffer: new Uint8Array(1), callback: () => true }
  const socket = new Socket({ onread })
  const keyOf = (value: unknown) =>
    Object.getOwnPropertySymbols(socket).find((key) => Reflect.get(socket, key) === value)
  const [buffer, callback] = [keyOf(onread.buffer), keyOf(onread.callback)]
  socket.destroy()
  if (!buffer || !callback) throw new Error(`Milena's TLS does not work on Node ${process.version}`)
  return { buffer, callback }
}
