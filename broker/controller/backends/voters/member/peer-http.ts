// A request at a member's socket for other members, which responds also while the member has no majority.

import type { Host } from '../../../../../host/host.ts'
import { type Connection, NetworkError } from '../../../../../host/network.ts'

/** A tunnel to another member is closed after a longer silence anyway. */
const TIMEOUT_MS = 5000
const MAX_RESPONSE_SIZE = 4096

/** Resolves to the body of the response, whatever its status, or to null if there is none. */
export async function getFromMember(
  host: Host,
  connecting: Promise<Connection>,
  path: string,
  request = '',
): Promise<string | null> {
  const headers = { Host: 'localhost', 'Content-Length': String(Buffer.byteLength(request)) }
  try {
    const client = host.http.clientOn(await connecting)
    const limit = host.timers.after(TIMEOUT_MS, () => client.close())
    const { body } = await client.get(path, headers, request, MAX_RESPONSE_SIZE).finally(() => {
      limit.cancel()
      client.close()
    })
    return new TextDecoder().decode(body)
  } catch (error) {
    if (error instanceof NetworkError) return null
    throw error
  }
}
