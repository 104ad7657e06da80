// When the certificates of a node expire, for its metrics. Every node has this type; only one with TLS has entries.

/** By listener, and `etcd` for the connections to etcd. In epoch milliseconds, or null without a certificate. */
export type CertificateExpiries = Map<string, () => number | null>
