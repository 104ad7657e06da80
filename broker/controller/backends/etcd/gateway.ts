// Sends a call to an etcd cluster. It goes to the member that responded last; if that one fails or is slow, the same
// call goes to the next member too, and the first response counts. A call may therefore take effect more than once,
// and also after it has failed.
//
// While any attempt is in flight the members are asked in turn again. When etcd's leader freezes, the others refuse or
// hold what they get before the election ends, and serve only a later attempt.

import type { Timer } from '../../../../host/host.ts'
import { type EtcdEndpoint, nameOf, nameOfAll } from '../../../config/etcd.ts'
import { EtcdError } from './etcd-error.ts'
import { Attempt, type EtcdHost, type EtcdSecurity, Member } from './member.ts'
import type { Json } from './response.ts'

export interface CallLimits {
  /** After this time without a response, the next member is asked as well. */
  readonly resendMs: number
  readonly timeoutMs: number
  /** How many attempts may be in flight to one member. */
  readonly attemptsPerMember: number
}

export type MemberCall<Result> = (member: Member, attempt: Attempt) => Promise<Result>

/** A function is for members that change. It returns the same array, and the same endpoints, until they do. */
export type Endpoints = readonly EtcdEndpoint[] | (() => readonly EtcdEndpoint[])

export class Gateway {
  readonly #host: EtcdHost
  readonly #endpointsNow: () => readonly EtcdEndpoint[]
  readonly #security: EtcdSecurity
  readonly #calls = new Set<(error: EtcdError) => void>()
  #endpoints: readonly EtcdEndpoint[] = []
  #members: readonly Member[] = []
  #preferred: Member | null = null
  #isClosed = false

  constructor(host: EtcdHost, endpoints: Endpoints, security: EtcdSecurity) {
    this.#host = host
    this.#endpointsNow = typeof endpoints === 'function' ? endpoints : () => endpoints
    this.#security = security
  }

  get endpoints(): readonly EtcdEndpoint[] {
    return this.#endpointsNow()
  }

  /** Rejects with EtcdError. */
  call(path: string, request: Json, { resendMs, timeoutMs, attemptsPerMember }: CallLimits): Promise<Json> {
    if (this.#isClosed) return Promise.reject(closed())
    const { timers } = this.#host
    const members = this.#currentMembers()
    const body = JSON.stringify(request)
    const first = Math.max(0, members.indexOf(this.#preferred!))
    const inFlight = members.map(() => new Set<Attempt>())
    const problems = new Map<number, string>()
    const { promise, resolve, reject } = Promise.withResolvers<Json>()
    let askedCount = 0
    let resend: Timer | null = null
    const finish = () => {
      this.#calls.delete(fail)
      limit.cancel()
      resend?.cancel()
      for (const attempts of inFlight) for (const attempt of attempts) attempt.abandon()
    }
    const fail = (error: unknown) => {
      finish()
      reject(error)
    }
    const giveUp = (...reasons: string[]) =>
      fail(new EtcdError('unavailable', [...reasons, ...problems.values()].join('; ')))
    const askNext = () => {
      resend?.cancel()
      resend = timers.after(resendMs, askNext)
      const index = (first + askedCount++) % members.length
      const attempts = inFlight[index]!
      if (attempts.size === attemptsPerMember) return
      const attempt = new Attempt()
      attempts.add(attempt)
      members[index]!.call(path, body, attempt).then(
        (response) => {
          if (attempt.isAbandoned) return
          this.#preferred = members[index]!
          finish()
          resolve(response)
        },
        (error: unknown) => {
          if (!(error instanceof EtcdError) || error.reason !== 'unavailable') return fail(error)
          if (attempt.isAbandoned) return
          attempts.delete(attempt)
          problems.set(index, error.message)
          if (askedCount < members.length) askNext()
          else if (inFlight.every(({ size }) => size === 0)) giveUp()
        },
      )
    }
    const limit = timers.after(timeoutMs, () => {
      for (const member of members) member.reset()
      giveUp(`${nameOfAll(members.map(({ endpoint }) => endpoint))} has not responded within ${timeoutMs} ms`)
    })
    this.#calls.add(fail)
    askNext()
    return promise
  }

  /** Makes one attempt at one member. Rejects with EtcdError. */
  callAt<Result>(endpoint: EtcdEndpoint, timeoutMs: number, call: MemberCall<Result>): Promise<Result> {
    if (this.#isClosed) return Promise.reject(closed())
    const member = this.#currentMembers().find((one) => one.endpoint === endpoint)
    if (member === undefined) return Promise.reject(new EtcdError('unavailable', `${nameOf(endpoint)} has changed`))
    const attempt = new Attempt()
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const limit = this.#host.timers.after(timeoutMs, () => {
      member.reset()
      reject(new EtcdError('unavailable', `${nameOf(endpoint)} has not responded within ${timeoutMs} ms`))
    })
    this.#calls.add(reject)
    call(member, attempt).then(resolve, reject)
    return promise.finally(() => {
      this.#calls.delete(reject)
      limit.cancel()
      attempt.abandon()
    })
  }

  /** Fails the calls in flight and all later ones. */
  close(): void {
    this.#isClosed = true
    for (const fail of [...this.#calls]) fail(closed())
    for (const member of this.#members) member.close()
  }

  #currentMembers(): readonly Member[] {
    const { endpoints } = this
    if (endpoints === this.#endpoints) return this.#members
    const before = this.#members
    const memberAt = (endpoint: EtcdEndpoint) => before.find((one) => one.endpoint === endpoint)
    this.#endpoints = endpoints
    this.#members = endpoints.map((endpoint) => memberAt(endpoint) ?? new Member(this.#host, endpoint, this.#security))
    for (const member of before) if (!endpoints.includes(member.endpoint)) member.close()
    return this.#members
  }
}

const closed = () => new EtcdError('unavailable', 'the etcd client is closed')
