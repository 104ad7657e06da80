// What a change in each folder can affect. Imports cannot tell, because most tests load the whole broker.
// A file belongs to the row with the longest matching path. test/tidy/areas.test.ts keeps the table complete.

export interface Area {
  /** Folders or files within test/, the nearest first. */
  readonly tests?: readonly string[]
  /** Each is a kind of test/sim/crash.ts, and then perhaps the rows for its `--only`. */
  readonly campaigns?: readonly string[]
  /** Regular expressions for the names of steps of .ci/run and .ci/release. */
  readonly steps?: readonly string[]
}

/** The seeds that `--changed` runs of each kind. They take 10 to 40 CPU seconds. */
export const SEED_COUNTS: Readonly<Record<string, number>> = {
  log: 100,
  swap: 40,
  compaction: 5,
  broker: 5,
  txn: 5,
  cluster: 8,
  recovery: 10,
  strikes: 15,
  combined: 3,
  voters: 15,
}

const KAFKA_CLIENTS = [
  'conformance',
  'Java tools',
  'Streams',
  'native clients',
  'old clients',
  'exactly once',
  'mirror',
]
const REAL_CLUSTERS = [
  'faults in a cluster',
  'power failure',
  'milena cluster',
  'voters',
  'changes of voters',
  'rolling upgrade',
]
const RELEASES = ['package', 'released', 'rolling upgrade']
const SECURITY = ['logins', 'ACLs of groups', 'TLS', 'secured cluster']
const REST = ['REST clients', 'SQS clients', 'console', 'released surface']
const QUEUES = ['REST clients', 'SQS clients', 'share group']
const DEPLOYMENT = ['Helm chart', 'alert rules', 'servers', 'Compose']

const STORAGE = {
  tests: ['storage', 'broker/data', 'broker/replication', 'system', 'clients/kill9.slow.ts'],
  campaigns: ['log', 'swap', 'compaction', 'broker', 'cluster', 'recovery', 'strikes'],
  steps: ['directory swap', 'released data', 'faults in a cluster', 'overload'],
}
const TIERING = {
  tests: ['broker/tiering', 'cli/backups.slow.ts', 'cli/topics-tiered.slow.ts', 'cli/restore-size.test.ts'],
  campaigns: ['combined disaster', 'combined tiering'],
  steps: ['tiered storage', 'released bucket'],
}
const TRANSACTIONS = ['txn', 'cluster transactions']
const EVERYTHING = { tests: ['.'], campaigns: Object.keys(SEED_COUNTS), steps: ['.'] }

/** The restore cuts across the folders, so its files have this row beside that of their folder. */
export const RESTORE: Area = {
  ...TIERING,
  campaigns: ['combined disaster', 'combined instance'],
  steps: [...TIERING.steps, 'dedicated instances'],
}
/** The files of the restore whose paths do not say so. */
export const FURTHER_RESTORE_FILES = [
  'broker/controller/topics/downloaded-topics.ts',
  'broker/controller/partitions/former-isrs.ts',
]

/** Whether a file implements or tests the restore on a node. */
export function isOfRestore(path: string): boolean {
  return /^(test\/)?(broker|service)\/.*restor/.test(path) || FURTHER_RESTORE_FILES.includes(path)
}

export const AREAS: Readonly<Record<string, Area>> = {
  host: {
    tests: ['host', 'storage', 'broker/network', 'system', 'platforms'],
    campaigns: ['log', 'broker', 'cluster'],
    steps: ['native clients', 'overload'],
  },
  'host/real': { tests: ['host', 'system', 'platforms', 'clients', 'overload'], steps: ['TLS', 'clients', 'overload'] },
  'host/simulated': { ...EVERYTHING, tests: ['host', '.'], steps: ['simulated'] },
  protocol: {
    tests: ['protocol', 'storage', 'broker/api', 'client', 'conformance', 'clients'],
    campaigns: ['log', 'broker'],
    steps: KAFKA_CLIENTS,
  },
  schemas: { tests: ['schemas', 'service/registry', 'service/decoding.slow.ts'], steps: ['schema registry'] },
  storage: STORAGE,
  'storage/producers': {
    ...STORAGE,
    tests: [...STORAGE.tests, 'broker/coordinator/transaction'],
    campaigns: ['log', 'compaction', 'broker', 'cluster retries', ...TRANSACTIONS],
  },
  'storage/remote': { ...TIERING, tests: ['storage', ...TIERING.tests] },
  client: { tests: ['client', 'cli', 'broker/mirror', 'service'], campaigns: ['cluster'], steps: ['command line'] },

  'broker/api': {
    tests: ['broker/api', 'conformance', 'broker', 'system', 'clients'],
    campaigns: ['broker', 'txn', 'cluster'],
    steps: [...KAFKA_CLIENTS, 'logins'],
  },
  'broker/api/handlers/authorization': {
    tests: ['conformance/acls', 'broker/security', 'broker/api', 'broker', 'service'],
    steps: ['conformance', 'logins', 'ACLs of groups', 'secured cluster', 'dedicated instances'],
  },
  'broker/api/voter-dispatch.ts': {
    tests: ['broker/api', 'broker/security', 'broker/controller', 'system'],
    steps: [...REAL_CLUSTERS, ...SECURITY],
  },
  'broker/assembly': {
    tests: ['broker/assembly', 'broker', 'system', 'cli'],
    campaigns: ['broker', 'cluster', 'recovery', 'combined'],
    steps: [...REAL_CLUSTERS, ...RELEASES],
  },
  'broker/config': {
    tests: ['broker/config', 'broker/api', 'system', 'cli'],
    steps: ['conformance', 'released surface', 'manual'],
  },
  'broker/controller': {
    tests: ['broker/controller', 'broker/replication', 'broker/api', 'system'],
    campaigns: ['cluster', 'recovery', 'strikes', 'voters', 'cluster balanced'],
    steps: [...REAL_CLUSTERS, 'etcd', 'conformance'],
  },
  'broker/coordinator': {
    tests: ['broker/coordinator', 'broker/api', 'broker/delivery', 'service/queues', 'sim/late-messages'],
    campaigns: ['cluster offsets', 'cluster share', 'cluster queue', ...TRANSACTIONS],
    steps: [...KAFKA_CLIENTS, ...QUEUES],
  },
  'broker/coordinator/transaction': {
    tests: ['broker/coordinator', 'broker/data', 'broker/api', 'broker/replication', 'clients', 'sim/late-messages'],
    campaigns: TRANSACTIONS,
    steps: KAFKA_CLIENTS,
  },
  'broker/data': {
    tests: ['broker/data', 'broker/api', 'broker/replication', 'system', 'clients'],
    campaigns: ['broker', 'cluster', 'cluster retries', ...TRANSACTIONS],
    steps: [...KAFKA_CLIENTS, 'overload'],
  },
  'broker/delivery': {
    tests: ['broker/delivery', 'service/queues', 'service/api', 'sim/queues', 'sim/late-messages'],
    campaigns: ['cluster share', 'cluster queue', 'cluster delayed'],
    steps: [...QUEUES, 'conformance'],
  },
  'broker/delivery/sessionless': {
    tests: ['service/queues', 'broker/delivery', 'service/api', 'sim/queues', 'sim/late-messages'],
    campaigns: ['cluster share', 'cluster queue', 'cluster delayed'],
    steps: [...QUEUES, 'conformance'],
  },
  'broker/metadata': {
    tests: ['broker/metadata', 'broker/controller', 'broker/replication', 'system'],
    campaigns: ['cluster', 'recovery'],
    steps: [...REAL_CLUSTERS, 'directory swap', 'released data'],
  },
  'broker/metrics': { tests: ['broker/metrics', 'deploy', 'system'], steps: ['alert rules', 'released surface'] },
  'broker/mirror': {
    tests: ['broker/mirror', 'cli/mirrors.slow.ts', 'cli/mirror-promotion.slow.ts', 'service/mirrors.slow.ts'],
    campaigns: ['combined mirror'],
    steps: ['command line'],
  },
  'broker/network': {
    tests: ['broker/network', 'broker/security', 'broker/api', 'system', 'overload'],
    campaigns: ['broker', 'cluster'],
    steps: [...KAFKA_CLIENTS, ...SECURITY, 'overload'],
  },
  'broker/problems': {
    tests: ['broker/problems', 'service/problems.slow.ts', 'service/stalled-groups.slow.ts', 'deploy'],
    campaigns: ['cluster'],
    steps: ['alert rules', 'command line', 'console'],
  },
  'broker/replication': {
    tests: ['broker/replication', 'broker/data', 'broker/controller', 'system', 'sim'],
    campaigns: ['cluster', 'recovery', 'strikes', 'combined severalDisks,compaction'],
    steps: REAL_CLUSTERS,
  },
  'broker/security': {
    tests: ['broker/security', 'broker/api', 'service', 'system'],
    campaigns: ['cluster', 'combined encryption'],
    steps: [...SECURITY, 'conformance', 'dedicated instances'],
  },
  'broker/security/acl': {
    tests: ['conformance/acls', 'broker/security', 'broker/api', 'service', 'system'],
    campaigns: ['cluster'],
    steps: [...SECURITY, 'conformance', 'dedicated instances'],
  },
  'broker/tiering': TIERING,
  'broker/index.ts': { tests: ['system'], steps: RELEASES },

  service: { tests: ['service', 'console'], steps: REST },
  'service/api/declared': { tests: ['service/api/declared', 'cli/apply.slow.ts'] },
  'service/instances': {
    tests: ['service/instances', 'service'],
    campaigns: ['combined instance'],
    steps: ['dedicated instances', ...REST],
  },
  'service/queues': {
    tests: ['service/queues', 'service/api', 'sim/queues', 'service'],
    campaigns: ['cluster queue'],
    steps: [...QUEUES, 'console'],
  },
  'service/registry': { tests: ['service/registry', 'cli/schemas-import.slow.ts'], steps: ['schema registry'] },
  jobs: { tests: ['jobs'], steps: ['workers', 'package', 'manual'] },
  console: { tests: ['console', 'service/console.slow.ts'], steps: ['console'] },
  cli: { tests: ['cli'], steps: ['command line', 'milena cluster', 'manual', 'released surface'] },
  'cli/init': { tests: ['cli'], campaigns: ['cluster init'], steps: ['command line', 'manual'] },
  'cli/kubernetes': { tests: ['cli/kubernetes'], steps: ['Helm chart'] },

  deploy: { tests: ['deploy'], steps: DEPLOYMENT },
  Dockerfile: { tests: ['deploy'] },
  bench: { tests: ['bench'] },
  docs: { steps: ['manual'] },
  'README.md': { steps: ['manual'] },
  scripts: { tests: ['platforms'], steps: RELEASES },
  milena: { tests: ['platforms'], steps: ['command line', 'manual'] },
  'package.json': EVERYTHING,
  'package-lock.json': EVERYTHING,
  '.ci': { steps: ['.'] },

  // A changed file within test/ also selects the test files that import it.
  'test/clients': { steps: [...KAFKA_CLIENTS, ...REAL_CLUSTERS, ...SECURITY, ...QUEUES, 'manual', 'directory swap'] },
  'test/clients/cli': { steps: ['command line'] },
  'test/clients/instances': { steps: ['dedicated instances'] },
  'test/clients/registry': { steps: ['schema registry'] },
  'test/clients/tiering': { steps: ['tiered storage'] },
  'test/broker/controller/backends/etcd': { steps: ['etcd'] },
  'test/changed': { tests: ['changed'] },
  'test/conformance': { steps: ['conformance'] },
  'test/console': { steps: ['console'] },
  'test/deploy': { tests: ['deploy'], steps: DEPLOYMENT },
  'test/harness': { tests: ['harness'] },
  'test/oracle': { tests: ['protocol', 'conformance', 'storage', 'broker/coordinator', 'broker/metadata', 'system'] },
  'test/overload': { steps: ['overload'] },
  'test/release': { tests: ['release'], steps: RELEASES },
  'test/sim': { steps: ['simulated'] },
  'test/soak': { tests: ['soak'] },
}

/** The row of a file, which is named from the root of the repository. */
export function areaOf(path: string): Area | undefined {
  const matching = Object.keys(AREAS).filter((key) => path === key || path.startsWith(`${key}/`))
  const [longest] = matching.sort((left, right) => right.length - left.length)
  return longest === undefined ? undefined : AREAS[longest]
}
