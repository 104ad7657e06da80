// The one error with which a request to another node fails when it gets no response.

/**
 * `refused`: nothing listens at the address, so the process is gone. `unreachable`: connecting failed in another way,
 * or failed a moment ago, or the login failed. `unsupported`: the two nodes share no version of the API. `overloaded`:
 * too many requests are queued. With these four the request was not sent. After `timeout` and `closed` it may have
 * taken effect. `too large`: the response exceeded the caller's allowance.
 */
export type PeerErrorReason =
  'refused' | 'unreachable' | 'unsupported' | 'overloaded' | 'timeout' | 'closed' | 'too large'

export class PeerError extends Error {
  readonly reason: PeerErrorReason

  constructor(reason: PeerErrorReason, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'PeerError'
    this.reason = reason
  }

  get mayHaveTakenEffect(): boolean {
    return this.reason === 'timeout' || this.reason === 'closed' || this.reason === 'too large'
  }
}
