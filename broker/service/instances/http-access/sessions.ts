// Authenticates a request for HTTP access by its signature, and gives it a connection that is logged in to the instance
// as that user. The instance therefore applies its own ACLs, quotas and limits.

import { createHmac } from 'node:crypto'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import type { HttpRequest } from '../../../../host/http.ts'
import { ApiFailure, DMS_ERROR, unavailable } from '../../http/failure.ts'
import { auditFailedLogin } from '../../identity/password-checks.ts'
import { isSignedBy, parseAuthorization, signingTimeMs } from '../../identity/signatures.ts'
import { readSecret } from '../../identity/stored-secrets.ts'
import { HANDLE_KEY } from '../../queues/handles.ts'
import type { InstanceContext } from '../context.ts'
import { type Instance, type InstanceUser, serviceSecretContext, userSecretContext } from '../definition.ts'

const MAX_CLOCK_SKEW_MS = 15 * 60_000
/** A login is repeated this often, so that a password which a Kafka client has changed or deleted stops working. */
const SESSION_MS = 60_000
const MAX_SESSIONS = 1000

export interface Session {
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
}

const unauthorized = (code: number, message: string) => new ApiFailure(401, code, message)

export const wrongCredentials = (): ApiFailure =>
  unauthorized(DMS_ERROR.invalidToken, 'The instance or the user does not exist, or the signature does not match.')

export class Sessions {
  readonly #context: InstanceContext
  /** By instance, user and stored password. */
  readonly #connections = new Map<string, Connection>()
  readonly #expiries = new Set<() => void>()

  constructor(context: InstanceContext) {
    this.#context = context
    context.shutdownHooks.push(() => {
      for (const expire of this.#expiries) expire()
    })
  }

  /** Rejects with a 401 unless a user of the instance has signed the request. */
  async run<Result>(
    instanceId: string,
    { request, rawBody }: { readonly request: HttpRequest; readonly rawBody: Uint8Array },
    work: (session: Session) => Promise<Result>,
  ): Promise<Result> {
    const { instance, user, password } = await this.#authenticate(instanceId, request, rawBody)
    const secret = await readSecret(this.#context.services, instance.serviceSecret, serviceSecretContext(instance.id))
    const handleKey = createHmac('sha256', secret).update(HANDLE_KEY).digest()
    const connection = this.#connect(instance, user, password)
    const isValid = () =>
      this.#context.store.get(instanceId)?.users.some((one) => one.name === user.name && one.secret === user.secret) ===
      true
    connection.holderCount++
    try {
      return await work({ instance, client: await connection.client, handleKey, isValid })
    } finally {
      release(connection)
    }
  }

  async #authenticate(instanceId: string, request: HttpRequest, body: Uint8Array) {
    const { services, store } = this.#context
    const signature = parseAuthorization(request.headers['authorization'] ?? '')
    if (signature === null) {
      const message = "Sign the request by SDK-HMAC-SHA256, with a user's name and password as key and secret."
      throw unauthorized(DMS_ERROR.missingToken, message)
    }
    // Written so that a missing date, which is NaN, fails too.
    if (!(Math.abs(services.host.clock.now() - signingTimeMs(request)) <= MAX_CLOCK_SKEW_MS)) {
      throw unauthorized(DMS_ERROR.expiredToken, "X-Sdk-Date must be within 15 minutes of the server's time.")
    }
    const verified = async () => {
      const instance = store.get(instanceId)
      const user = instance?.users.find(({ name }) => name === signature.accessKey)
      if (instance === undefined || user === undefined) return null
      const password = await readSecret(services, user.secret, userSecretContext(instance.id, user.name))
      return isSignedBy(password, signature, request, body) ? { instance, user, password } : null
    }
    // The user or the password may have been set at another node a moment ago.
    const login = (await verified()) ?? (await services.catalog.sync().then(verified))
    if (login !== null) return login
    const failure = wrongCredentials()
    auditFailedLogin(services, request, 'instance signature', signature.accessKey, failure)
    throw failure
  }

  #connect(instance: Instance, { name, secret }: InstanceUser, password: string): Connection {
    const key = JSON.stringify([instance.id, name, secret])
    const known = this.#connections.get(key)
    if (known !== undefined) return known
    if (this.#connections.size >= MAX_SESSIONS) throw unavailable('Too many users are connected; try again.')
    const { clients, services } = this.#context
    const connection = { client: clients.connect(instance, { user: name, password }), holderCount: 1 }
    const expire = (): void => {
      if (!this.#expiries.delete(expire)) return
      timer.cancel()
      this.#connections.delete(key)
      release(connection)
    }
    const timer = services.host.timers.after(SESSION_MS, expire)
    this.#expiries.add(expire)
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
