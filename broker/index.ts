// The library: a broker inside a test or an application.
//
//   const broker = await Broker.start()                                      in memory, on a free port
//   const broker = await Broker.start({ properties: { 'log.dirs': './x' } }) on disk; any Kafka broker property
//   broker.bootstrap                                                         '127.0.0.1:43211'
//   await broker.stop()                                                      or declare it with `await using`
//   const cluster = await Cluster.start({ nodes: 3 })                        several brokers, in memory

import { DiskError } from '../host/disk.ts'
import { NetworkError } from '../host/network.ts'
import { StorageFault } from '../storage/storage-fault.ts'
import { ConfigError } from './assembly/options.ts'

export type { SqsEnvironment } from '../client/aws/sqs-environment.ts'
export type { DiskErrorReason } from '../host/disk.ts'
export type { Address } from '../host/network.ts'
export { Broker } from './assembly/broker.ts'
export { Cluster, type ClusterOptions } from './assembly/cluster.ts'
export type { BrokerOptions, PropertyValue } from './assembly/options.ts'
export type { ListenerAddress as Listener, OpenListener as BrokerListener } from './network/listeners.ts'
export { type AuditChain, type AuditReport, verifyAuditLog } from './security/audit/verify.ts'
export { ConfigError, DiskError, NetworkError, StorageFault }

// A process may load both the ES module and the CommonJS build, each with its own copy of these classes. A mark from
// the global symbol registry makes `instanceof` work across the copies.
for (const [name, type] of Object.entries({ ConfigError, DiskError, NetworkError, StorageFault })) {
  const mark = Symbol.for(`milena.${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, candidate: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, candidate)
      return typeof candidate === 'object' && candidate !== null && mark in candidate
    },
  })
}
