// The safeguards that are off by default, because they change what an existing cluster does. `milena init` sets them,
// and the doctor reviews them. A Helm chart cannot read this list, so a test compares the chart with it.

export interface Safeguard {
  readonly name: string
  /** null for the path of a file on the node. */
  readonly value: string | null
  /** Where it matters: on any node, on a node with the REST API, or in a cluster of several nodes. */
  readonly scope: 'node' | 'service' | 'cluster'
  /** The lines above it in the file that `milena init` writes. */
  readonly comment: readonly string[]
  /** What can happen while it is off. */
  readonly risk: string
  /** `text` gives the value of a property. */
  isOff(text: (name: string) => string): boolean
}

export const RECOVERY_WAIT = 'milena.replica.recovery.wait.ms'

export const SAFEGUARDS: readonly Safeguard[] = [
  {
    name: 'milena.known.dirs.file',
    value: null,
    scope: 'node',
    comment: ['The node lists its log directories here, and does not start if the disk of one is not mounted.'],
    risk: 'outside Kubernetes, a node whose disks are not mounted can start with empty directories',
    isOff: (text) => text('milena.known.dirs.file') === '' && text('milena.auto.format.enable') === 'true',
  },
  {
    name: 'milena.instances.login.required',
    value: 'true',
    scope: 'service',
    comment: ['A new instance must have a user, so that it is not open to whoever reaches its port.'],
    risk: 'a project can create an instance that is open to whoever reaches its port',
    isOff: (text) => text('milena.instances.login.required') === 'false',
  },
  {
    name: 'milena.service.max.changes.per.hour',
    value: '3600',
    scope: 'service',
    comment: ['No project can fill the metadata or the audit log with its changes.'],
    risk: 'a project can fill the metadata store or the audit log with its changes',
    isOff: (text) => text('milena.service.max.changes.per.hour') === '0',
  },
  {
    name: RECOVERY_WAIT,
    value: '-1',
    scope: 'cluster',
    comment: [
      'Any two of three replicas serve by themselves. After a greater loss, no timer ends the wait for a replica that',
      'may have the latest records; milena cluster elect --unclean does.',
    ],
    risk: 'after a crash, a replica that may lack records leads once a timer has ended its wait',
    isOff: (text) => text(RECOVERY_WAIT) !== '-1',
  },
  {
    name: 'milena.lone.start.wait',
    value: 'true',
    scope: 'cluster',
    comment: [
      'No timer ends the wait for a node that may have newer ACLs: the first node of a cluster to start admits only',
      'super users until a second one runs, and retention waits for a majority. milena metadata confirm ends both.',
    ],
    risk: 'after all nodes were down, the first to start serves clients although its ACLs may be outdated',
    isOff: (text) => text('milena.lone.start.wait') === 'false' && text('milena.lone.start.wait.all') !== 'true',
  },
]
