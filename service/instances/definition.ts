// A dedicated Kafka instance as the catalog holds it (docs/reference/instances.md). Requests change the definition,
// each node reports on the broker that it runs, and the catalog's leader moves the instance to its next state.
//
//   creating ──▶ running ◀──▶ restarting, extending, updating, restoring
//      │            │
//      ▼            ▼
//    failed ───▶ deleting ──▶ deleted, while a node that is down still has its directory ──▶ no entry

import { catalogKind } from '../../broker/coordinator/catalog/entries.ts'

/** To be raised with any change that an older release would misread. A node does not act on a higher format. */
export const INSTANCE_FORMAT = 1
/** The highest format. An instance has it only during a restore. */
export const RESTORING_FORMAT = 2

export const RETENTION_POLICIES = ['produce_reject', 'time_base'] as const
export const SASL_MECHANISMS = ['PLAIN', 'SCRAM-SHA-512'] as const

export type InstanceState =
  'creating' | 'running' | 'restarting' | 'extending' | 'updating' | 'restoring' | 'failed' | 'deleting' | 'deleted'

export interface InstanceBroker {
  /** The broker's id within the instance: from 0, and from 100 for those that replace others. */
  readonly id: number
  readonly nodeId: number
  readonly port: number
  /** For the other brokers and for the service. */
  readonly internalPort: number
}

/** A broker that has been replaced, until its directory is removed (runtime/relocation.ts). */
export interface LeavingBroker extends InstanceBroker {
  readonly successorId: number
  /** Its process runs only in the first. */
  readonly phase: 'emptying' | 'stopping' | 'released'
  /** What the instance lacks because this broker is down. */
  readonly problem: string | null
}

export interface InstanceUser {
  readonly name: string
  readonly description: string
  readonly createdAtMs: number
  /** The password, as stored-secrets.ts encodes it with `userSecretContext`. */
  readonly secret: string
}

export interface Task {
  readonly id: string
  readonly name: string
  readonly userId: string
  readonly userName: string
  /** JSON. */
  readonly params: string
  readonly status: 'EXECUTING' | 'SUCCESS' | 'FAILED'
  readonly createdAtMs: number
  readonly updatedAtMs: number
}

export interface DiskKey {
  /** The KMS key that wraps the instance's master key. */
  readonly keyId: string
  /** The order named no key. */
  readonly isDefault: boolean
  /** In base64. */
  readonly wrapped: string
}

export interface InstanceRestore {
  /** An id or a time; null for the newest point. */
  readonly point: string | null
  /** The brokers that the instance had before the restore. */
  readonly brokers: readonly InstanceBroker[]
  /** When it got its new brokers, or another first one. This also tells one restore from the next. */
  readonly placedAtMs?: number
  /** The instance is restored without its cluster, so it needs a confirmation of its own. */
  readonly isAlone?: true
}

export interface Instance {
  readonly format: number
  readonly id: string
  readonly projectId: string
  readonly name: string
  readonly description: string
  readonly createdAtMs: number
  readonly creator: { readonly id: string; readonly name: string }

  readonly state: InstanceState
  /** Why the creation has failed, or why a restore cannot go on. */
  readonly failure: string | null
  /** Raising it restarts the brokers, one after the other. */
  readonly generation: number
  /** The task that ends when the state is `running` again. */
  readonly taskId: string | null
  /** From the beginning of a restore until its confirmation. */
  readonly restore?: InstanceRestore

  readonly productId: string
  /** As ordered. `brokers` has fewer if the zones have fewer nodes. */
  readonly brokerCount: number
  readonly zones: readonly string[]
  /** Megabytes per second, in each direction. This and the next two limits are for the whole instance. */
  readonly bandwidthMb: number
  readonly storageGb: number
  readonly partitionLimit: number
  readonly retentionPolicy: (typeof RETENTION_POLICIES)[number]
  readonly createsTopics: boolean
  readonly storageExtensionCount: number

  readonly protocol: 'PLAINTEXT' | 'SASL_PLAINTEXT' | 'SASL_SSL'
  readonly mechanisms: readonly (typeof SASL_MECHANISMS)[number][]
  /** The initial user, whom ACLs do not restrict; null without SASL. */
  readonly accessUser: string | null
  /** With the initial user. */
  readonly users: readonly InstanceUser[]
  /** The password of the internal listener, as stored-secrets.ts encodes it with `serviceSecretContext`. */
  readonly serviceSecret: string
  /** null: records are not encrypted. */
  readonly diskKey: DiskKey | null

  /** The instance's milena.cluster.name in the nodes' etcd; null: its one broker keeps the metadata. */
  readonly etcdName: string | null
  readonly brokers: readonly InstanceBroker[]
  /** A release that does not know this member keeps it, and neither starts nor removes these brokers. */
  readonly leaving?: readonly LeavingBroker[]
  /** How many brokers the order would have got with all nodes up. The storage is divided among at least that many. */
  readonly plannedBrokerCount?: number
  /** Broker properties that apply from the next start. Only the names of TENANT_PROPERTIES count. */
  readonly configs: Readonly<Record<string, string>>
  /** Members of the order that only a public cloud can honour, by their names in the API. */
  readonly labels: Readonly<Record<string, string | boolean>>
  readonly tags: readonly { readonly key: string; readonly value: string }[]
  /** Oldest first. */
  readonly tasks: readonly Task[]
}

/** What a node says about its broker of an instance. */
export interface BrokerReport {
  readonly state: 'starting' | 'running' | 'down' | 'removed'
  /** Why it is down. */
  readonly problem: string | null
  /** It is down because its directory is missing or takes no write, and not because it refuses to start. */
  readonly hasLostDisk?: true
  readonly generation: number
  /** Identifies the node's process. The report of an earlier process says nothing about the present. */
  readonly incarnationId: string
  /** The broker has served, so clients may know its port and it may hold records. */
  readonly hasServed: boolean
  readonly host: string
  readonly internalHost: string
  readonly isInternalTls: boolean
  /** Absent at a node of a release that does not know `leaving`, and would kill a broker that is moved there. */
  readonly servesWhileLeaving?: true
}

/** By the instance's id. */
export const INSTANCES = catalogKind<Instance>('instance')
/** By `reportKey`. */
export const BROKER_REPORTS = catalogKind<BrokerReport>('instance-broker')

export const reportKey = (instanceId: string, brokerId: number): string => `${instanceId}/${brokerId}`

/** The static broker properties that a project may set, with their defaults. The replication factor is capped. */
export const TENANT_PROPERTIES: Readonly<Record<string, string>> = {
  'allow.everyone.if.no.acl.found': 'true',
  'connections.max.idle.ms': '600000',
  'default.replication.factor': '3',
  'group.max.session.timeout.ms': '1800000',
  'group.min.session.timeout.ms': '6000',
  'num.partitions': '3',
  'offsets.retention.minutes': '20160',
}

/** The login name at the internal listener. It exists nowhere else, and its principal is not that of a user. */
export const SERVICE_USER = 'milena@service'

export const userSecretContext = (instanceId: string, user: string): string => `instance/${instanceId}/user/${user}`
export const serviceSecretContext = (instanceId: string): string => `instance/${instanceId}/service`

/** Its one entry, `all`, lists the ports at which brokers have served clients, beginning with the longest unused. */
export const CLIENT_PORTS = catalogKind<readonly number[]>('instance-client-ports')

export const leavingOf = ({ leaving = [] }: Instance): readonly LeavingBroker[] => leaving

/** The brokers that have ports and may have a directory. */
export const allBrokersOf = (instance: Instance): InstanceBroker[] => [...instance.brokers, ...leavingOf(instance)]
