// An HTTP proxy in front of the store, which delays every request and counts the reads of records.

import { once } from 'node:events'
import { Agent, createServer, request } from 'node:http'
import { ADDRESS } from '../../test/clients/tiering/seaweed.ts'

export const SLOW_ADDRESS = '127.0.0.1:8334'

export class SlowStore {
  delayMs = 0
  /** The GETs of segments and pages that have been answered. */
  readCount = 0

  static async start(): Promise<SlowStore> {
    const proxy = new SlowStore()
    const agent = new Agent({ keepAlive: true })
    const server = createServer((incoming, outgoing) => {
      const { method, url = '', headers } = incoming
      const forward = (): void => {
        const upstream = request(`http://${ADDRESS}${url}`, { method, headers, agent }, (response) => {
          if (method === 'GET' && /\.(segment|page)$/.test(url)) proxy.readCount++
          response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers))
        })
        incoming.pipe(upstream.on('error', (error) => outgoing.destroy(error)))
      }
      setTimeout(forward, proxy.delayMs)
    })
    await once(server.listen(Number(SLOW_ADDRESS.split(':')[1]), '127.0.0.1').unref(), 'listening')
    return proxy
  }
}
