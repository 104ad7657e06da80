// The rules of access, which the strangers of init/access-audit.ts test.

const rows = { workloads: ['records'], faults: ['outage'] }

export const ACCESS_MUTATIONS = {
  'access: a write needs an ACL': {
    file: 'broker/api/handlers/data/produce-access.ts',
    original: "access.check('write', 'topic', topic)",
    broken: 'true',
    ...rows,
  },
  'access: a read needs an ACL': {
    file: 'broker/api/handlers/data/fetch-access.ts',
    original: "access.check('read', 'topic', name)",
    broken: 'true',
    ...rows,
  },
  'access: only a broker fetches as a follower': {
    file: 'broker/api/handlers/data/fetch-access.ts',
    original: "!access.checkCluster('clusterAction')",
    broken: 'false',
    ...rows,
  },
}
