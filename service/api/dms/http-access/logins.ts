// Finds the user of an instance who has signed a request. The secret is a password that a person has chosen, so wrong
// signatures are limited like failed logins.

import { readSecret } from '../../../../broker/api/service-port.ts'
import type { HttpRequest } from '../../../../host/http.ts'
import { ServiceError } from '../../../errors.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import type { Guest, ReadBody } from '../../../http/route.ts'
import { LoginFailures } from '../../../identity/login-failures.ts'
import { auditFailedLogin } from '../../../identity/password-checks.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { type Instance, type InstanceUser, userSecretContext } from '../../../instances/definition.ts'
import { networkOf } from '../../../shares/client-network.ts'
import { isSignedBy, parseAuthorization, type Signature, signingTimeMs } from '../../keystone/signatures.ts'

const MAX_CLOCK_SKEW_MS = 15 * 60_000
/** No user or instance has a longer name. It bounds what a failure keeps in memory. */
const MAX_NAME_LENGTH = 64

export interface InstanceLogin extends Guest {
  readonly instance: Instance
  readonly user: InstanceUser
  readonly password: string
  /** False once the user has been deleted or has another password. */
  isValid(): boolean
}

const unauthorized = (code: number, message: string) => new ApiFailure(401, code, message)

export const wrongCredentials = (): ApiFailure =>
  unauthorized(DMS_ERROR.invalidToken, 'The instance or the user does not exist, or the signature does not match.')

export class InstanceLogins {
  readonly #context: InstanceContext
  readonly #failures: LoginFailures
  /** By network: the signatures that wait for their second check, and are not counted as failures yet. */
  readonly #pendingCounts = new Map<string, number>()

  constructor(context: InstanceContext) {
    this.#context = context
    this.#failures = new LoginFailures(context.services.host.clock)
  }

  /** Rejects with a 401 or a 429. */
  async authenticate(instanceId: string, request: HttpRequest, readBody: ReadBody): Promise<InstanceLogin> {
    const { services } = this.#context
    const signature = parseAuthorization(request.headers['authorization'] ?? '')
    if (signature === null) {
      const message = "Sign the request by SDK-HMAC-SHA256, with a user's name and password as key and secret."
      throw unauthorized(DMS_ERROR.missingToken, message)
    }
    // Written so that a missing date, which is NaN, fails too.
    if (!(Math.abs(services.host.clock.now() - signingTimeMs(request)) <= MAX_CLOCK_SKEW_MS)) {
      throw unauthorized(DMS_ERROR.expiredToken, "X-Sdk-Date must be within 15 minutes of the server's time.")
    }
    const body = await readBody({ id: this.#context.store.get(instanceId)?.projectId ?? '', isAdmin: false })
    try {
      return await this.#verify(instanceId, signature, request, body)
    } catch (error) {
      if (error instanceof ServiceError) {
        auditFailedLogin(services, request, 'instance signature', signature.accessKey, error)
      }
      throw error
    }
  }

  /** No `await` lies between an admission and the count that follows it, so parallel guesses gain nothing. */
  async #verify(
    instanceId: string,
    signature: Signature,
    request: HttpRequest,
    body: Uint8Array,
  ): Promise<InstanceLogin> {
    const network = networkOf(request.peer.host)
    const subject = `${instanceId.slice(0, MAX_NAME_LENGTH)}/${signature.accessKey.slice(0, MAX_NAME_LENGTH)}`
    const known = await this.#find(instanceId, signature.accessKey)
    this.#failures.admit(network, subject)
    const pendingCount = this.#pendingCounts.get(network) ?? 0
    const isSigner = (login: InstanceLogin | null): login is InstanceLogin => {
      if (login === null || !isSignedBy(login.password, signature, request, body)) return false
      this.#failures.succeed(network, subject)
      return true
    }
    if (pendingCount === 0 && isSigner(known)) return known
    this.#pendingCounts.set(network, pendingCount + 1)
    try {
      // The user or the password may have been set at another node a moment ago.
      await this.#context.services.catalog.sync()
      const current = await this.#find(instanceId, signature.accessKey)
      this.#failures.admit(network, subject)
      if (isSigner(current)) return current
      this.#failures.fail(network, subject)
      throw wrongCredentials()
    } finally {
      const leftCount = this.#pendingCounts.get(network)! - 1
      if (leftCount === 0) this.#pendingCounts.delete(network)
      else this.#pendingCounts.set(network, leftCount)
    }
  }

  async #find(instanceId: string, userName: string): Promise<InstanceLogin | null> {
    const { services, store } = this.#context
    const instance = store.get(instanceId)
    const user = instance?.users.find(({ name }) => name === userName)
    if (instance === undefined || user === undefined) return null
    const isValid = () =>
      store.get(instanceId)?.users.some(({ name, secret }) => name === userName && secret === user.secret) === true
    return {
      id: `${instanceId}/${userName}`,
      projectId: instance.projectId,
      instance,
      user,
      isValid,
      confirm() {
        if (!isValid()) throw wrongCredentials()
      },
      password: await readSecret(services, user.secret, userSecretContext(instanceId, userName)),
    }
  }
}
