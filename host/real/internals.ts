// The private parts of node:net that network.ts uses. test/host/network.test.ts fails on a Node without them.

import type { Socket, SocketConstructorOpts } from 'node:net'

interface SocketInternals {
  readonly writableLength: number
  /** `writelen` is the size of the write in flight. */
  readonly _writableState: { readonly writelen: number }
  _handle: { readonly writeQueueSize: number } | null
}

const internalsOf = (socket: Socket) => socket as unknown as SocketInternals

/** Destroys the socket without closing its connection. Returns null if that is closed already. */
export function takeHandle(socket: Socket): object | null {
  const handle = internalsOf(socket)._handle
  internalsOf(socket)._handle = null
  socket.destroy()
  return handle
}

/** The options for a socket that takes over the handle, and does not read until it is resumed. */
export const onHandle = (handle: object) => ({ handle, manualStart: true }) as SocketConstructorOpts

/** Node counts a write in full until it completes, whereas libuv subtracts what the kernel has accepted. */
export function unsentSizeOf(socket: Socket): number {
  const { writableLength, _writableState, _handle } = internalsOf(socket)
  if (writableLength === 0 || _handle === null) return writableLength
  const { writelen } = _writableState
  return writableLength - writelen + Math.min(writelen, _handle.writeQueueSize)
}
