// A member as etcd's cluster API lists it.

export interface EtcdMember {
  readonly ID?: string
  /** Absent until the member has started. */
  readonly name?: string
  readonly peerURLs: readonly string[]
}
