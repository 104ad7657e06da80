// Sends a call to an etcd cluster. It goes to the member that responded last; if that one fails or is slow, the same
// call goes to the next member too, and the first response counts. A call may therefore take effect more than once,
// and also after it has failed.

import type { Host, Timer } from '../../host/host.ts'
import type { EtcdEndpoint } from '../config/etcd.ts'
import { EtcdError } from './etcd-error.ts'
import { type Attempt, type EtcdSecurity, type Json, Member } from './member.ts'

export type EtcdHost = Pick<Host, 'network' | 'timers'>

export interface CallLimits {
  /** After this time without a response, the next member is asked as well. */
  readonly resendMs: number
  readonly timeoutMs: number
}

export class Gateway {
  readonly #host: EtcdHost
  readonly #members: readonly Member[]
  readonly #calls = new Set<(error: EtcdError) => void>()
  #preferred = 0
  #isClosed = false

  constructor(host: EtcdHost, endpoints: readonly EtcdEndpoint[], security: EtcdSecurity) {
    this.#host = host
    this.#members = endpoints.map((endpoint) => new Member(host.network, endpoint, security))
  }

  /** Rejects with EtcdError. */
  call(path: string, request: Json, { resendMs, timeoutMs }: CallLimits): Promise<Json> {
    if (this.#isClosed) return Promise.reject(closed())
    const { timers } = this.#host
    const members = this.#members
    const body = JSON.stringify(request)
    const first = this.#preferred
    const attempts: Attempt[] = []
    const problems: string[] = []
    const { promise, resolve, reject } = Promise.withResolvers<Json>()
    let resend: Timer | null = null
    const finish = () => {
      this.#calls.delete(fail)
      limit.cancel()
      resend?.cancel()
      for (const attempt of attempts) {
        attempt.isAbandoned = true
        attempt.connection?.close()
      }
    }
    const fail = (error: unknown) => {
      finish()
      reject(error)
    }
    const askNext = () => {
      resend?.cancel()
      if (attempts.length === members.length) return
      const index = (first + attempts.length) % members.length
      const attempt: Attempt = { connection: null, isAbandoned: false }
      attempts.push(attempt)
      resend = timers.after(resendMs, askNext)
      members[index]!.call(path, body, attempt).then(
        (response) => {
          if (attempt.isAbandoned) return
          this.#preferred = index
          finish()
          resolve(response)
        },
        (error: unknown) => {
          if (!(error instanceof EtcdError) || error.reason !== 'unavailable') return fail(error)
          if (attempt.isAbandoned) return
          problems.push(error.message)
          if (problems.length === members.length) fail(new EtcdError('unavailable', problems.join('; ')))
          else askNext()
        },
      )
    }
    const limit = timers.after(timeoutMs, () => {
      // The other idle connections may be dead too, and each would cost another timeout.
      for (const member of members) member.closeIdle()
      fail(new EtcdError('unavailable', [`etcd has not responded within ${timeoutMs} ms`, ...problems].join('; ')))
    })
    this.#calls.add(fail)
    askNext()
    return promise
  }

  /** Fails the calls in flight and all later ones. */
  close(): void {
    this.#isClosed = true
    for (const fail of [...this.#calls]) fail(closed())
    for (const member of this.#members) member.closeIdle()
  }
}

const closed = () => new EtcdError('unavailable', 'the etcd client is closed')
