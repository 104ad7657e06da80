// Closes a TCP socket with a reset, which discards what the kernel has not delivered.

import type { Socket } from 'node:net'

/** libuv refuses to reset a socket that has been shut down. The caller destroys the socket in any case. */
export function resetIfOpen(socket: Socket): void {
  if (!socket.destroyed && !socket.writableEnded) socket.resetAndDestroy()
}
