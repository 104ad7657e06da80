// A session of the conformance suite with a simulated broker. Its requests complete only while the simulation runs.

import type { Host } from '../../../../host/host.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../../protocol/apis.ts'
import { WireClient } from '../../../harness/wire-client.ts'
import { type Answer, Peer, passwordOf } from '../../peer.ts'
import { Session } from '../../session.ts'

export function simulatedSession(host: Host, bootstrap: string, controller: string, user: string): Session {
  const transport = {
    peer: (address: string, name?: string) => new SimulatedPeer(host, address, name!),
    sleep: (ms: number) => sleep(host.timers, ms),
  }
  return new Session({ bootstrap, controller, dataDir: undefined, user, isOld: false, transport })
}

/** Supports only well-formed requests. */
class SimulatedPeer extends Peer {
  readonly #connect: () => Promise<WireClient>
  #client: WireClient | undefined

  constructor(host: Host, address: string, user: string) {
    super(address, user)
    const [name, port] = address.split(':')
    this.#connect = async () => {
      const client = new WireClient(await host.network.connect({ host: name!, port: Number(port) }), 'conformance')
      await client.send('SaslHandshake', 1, { mechanism: 'PLAIN' })
      const authBytes = Buffer.from(`\0${user}\0${passwordOf(user)}`)
      const response = await client.send('SaslAuthenticate', 2, { authBytes })
      if (response?.errorCode !== 0) throw new Error(`${user} cannot log in`)
      return client
    }
  }

  override close(): void {
    this.#client?.close()
  }

  override async request<Name extends ApiName>(
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
  ): Promise<Answer<ResponseOf<Name>>> {
    this.#client ??= await this.#connect()
    const body = await this.#client.send(name, version, request)
    return body === null ? { kind: 'closed' } : { kind: 'body', body }
  }
}
