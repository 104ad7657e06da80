// What running instances needs to know about this node.

import type { ServicePort } from '../../../broker/api/service-port.ts'
import type { Address } from '../../../host/network.ts'
import type { Starvation } from '../../../host/scheduling/starvation.ts'

export interface NodeListener {
  readonly address: Address & { readonly name: string }
  readonly advertised: Address | null
}

export interface InstanceNode {
  readonly services: ServicePort
  /** The Kafka listeners for clients. Instances listen on the hosts of the first and of the inter-broker one. */
  readonly listeners: readonly NodeListener[]
  readonly interBrokerListener: string
  /** The first log directory, as an absolute path. */
  readonly logDir: string
  readonly starvation: Pick<Starvation, 'slowdown'>
  /** Deletes the keys of another cluster from this node's etcd. Absent without etcd. */
  readonly removeEtcdCluster: ((name: string) => Promise<void>) | undefined
  /** If voters run that etcd: resolves to the milena.etcd.endpoints at which an instance's broker reaches it. */
  readonly shareVoters?: (() => Promise<string>) | undefined
}
