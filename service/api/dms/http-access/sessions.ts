// Gives a request for HTTP access a connection that is logged in to the instance as the user who has signed it. The
// instance therefore applies its own ACLs, quotas and limits.

import { createHmac } from 'node:crypto'
import { readSecret } from '../../../../broker/api/service-port.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { guestHolder } from '../../../http/admission.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { type Instance, serviceSecretContext } from '../../../instances/definition.ts'
import { HANDLE_KEY } from '../../../queues/handles.ts'
import type { InstanceLogin } from './logins.ts'

/** A login is repeated this often, so that a password which a Kafka client has changed or deleted stops working. */
const SESSION_MS = 60_000

export interface InstanceSession {
  readonly instance: Instance
  readonly client: KafkaClient
  /** For the MAC of handles. It is the same on every node, and no user knows it. */
  readonly handleKey: Uint8Array
  /** False once the user has been deleted or has another password. */
  isValid(): boolean
}

interface Connection {
  readonly client: Promise<KafkaClient>
  /** The calls that use it, and one more until it expires. */
  holderCount: number
  isValid(): boolean
  expire(): void
}

export class InstanceSessions {
  readonly #context: InstanceContext
  /** By instance, user and stored password. */
  readonly #connections = new Map<string, Connection>()

  constructor(context: InstanceContext) {
    this.#context = context
    context.shutdownHooks.push(() => {
      for (const connection of this.#connections.values()) connection.expire()
    })
  }

  async run<Result>(login: InstanceLogin, work: (session: InstanceSession) => Promise<Result>): Promise<Result> {
    const { instance } = login
    const secret = await readSecret(this.#context.services, instance.serviceSecret, serviceSecretContext(instance.id))
    const handleKey = createHmac('sha256', secret).update(HANDLE_KEY).digest()
    const connection = this.#connect(login)
    connection.holderCount++
    try {
      const client = await connection.client
      login.confirm()
      return await work({ instance, client, handleKey, isValid: connection.isValid })
    } finally {
      release(connection)
    }
  }

  #connect(login: InstanceLogin): Connection {
    const { instance, password, isValid } = login
    const { name, secret } = login.user
    const key = JSON.stringify([instance.id, name, secret])
    const known = this.#connections.get(key)
    if (known !== undefined) return known
    // Otherwise one project would use up its share by changing a password again and again.
    for (const other of this.#connections.values()) if (!other.isValid()) other.expire()
    const { clients, services, shares } = this.#context
    const releaseShare = shares.pool('instance_sessions').take(guestHolder(login))
    const expire = (): void => {
      if (this.#connections.get(key) !== connection) return
      timer.cancel()
      this.#connections.delete(key)
      releaseShare()
      release(connection)
    }
    const connection = { client: clients.connect(instance, { user: name, password }), holderCount: 1, isValid, expire }
    const timer = services.host.timers.after(SESSION_MS, expire)
    this.#connections.set(key, connection)
    // The calls that wait for the connection report its failure.
    connection.client.catch(expire)
    return connection
  }
}

function release(connection: Connection): void {
  if (--connection.holderCount > 0) return
  void Promise.allSettled([connection.client]).then(([result]) => result.status === 'fulfilled' && result.value.close())
}
