// What a node demands of its Kafka clients. Whatever else the node serves must demand no less.

export interface NodeProtection {
  /** There is an authorizer, or a listener that asks who a client is. */
  readonly needsLogin: boolean
  /** Every listener for clients has TLS. */
  readonly needsTls: boolean
}
