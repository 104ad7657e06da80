// The one error with which a call to etcd fails.

/**
 * `unavailable`: no member responded. `full`: the database is at its quota. After these two a write may have taken
 * effect. `missing`: the lease has expired. `refused`: etcd rejects the request, which a retry will not change.
 * `damaged`: the keys do not hold what Milena wrote.
 */
export type EtcdErrorReason = 'unavailable' | 'full' | 'missing' | 'refused' | 'damaged'

export class EtcdError extends Error {
  readonly reason: EtcdErrorReason

  constructor(reason: EtcdErrorReason, message: string) {
    super(message)
    this.name = 'EtcdError'
    this.reason = reason
  }
}
