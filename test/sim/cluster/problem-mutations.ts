// Each of these changes drops a row from the list of problems, hides its cause, or keeps one that has passed.

const PARTITIONS = 'broker/problems/checks/partitions.ts'
const IN_CAMPAIGN = { workloads: ['records'], faults: ['outage'] }
const IN_TEST = { workloads: [], faults: [], test: 'test/broker/problems/causes.slow.ts' }

export const PROBLEM_MUTATIONS = {
  'a broker that is down is a problem': {
    file: 'broker/problems/checks/brokers.ts',
    original: "if (broker.fenced) yield { name: 'broker_down', subject, severity }",
    broken: '',
    ...IN_CAMPAIGN,
  },
  'a missing replica is a problem': {
    file: PARTITIONS,
    original: "yield { name: 'under_replicated' }",
    broken: '{}',
    ...IN_CAMPAIGN,
  },
  'a partition that refuses writes is a problem': {
    file: PARTITIONS,
    original: "yield { name: 'below_min_isr' }",
    broken: '{}',
    ...IN_CAMPAIGN,
  },
  'a voter that does not serve is a problem': {
    file: 'broker/problems/checks/voters.ts',
    original: "found.push({ name: 'voter_down', subject, detail: diskFault ?? member.problem })",
    broken: '{}',
    ...IN_CAMPAIGN,
  },
  'a symptom stands under its cause': {
    file: 'broker/problems/causes.ts',
    original: 'if (parent !== undefined) parents.set(problem, parent)',
    broken: '',
    ...IN_TEST,
  },
  "one node's firewall is not the fault of a voter": {
    file: 'broker/problems/contacts.ts',
    original: 'one.atMs > sinceMs',
    broken: 'false',
    ...IN_TEST,
    test: 'test/broker/problems/voters.slow.ts',
  },
  'a problem leaves the list when it has passed': {
    file: 'broker/problems/tracker.ts',
    original: 'this.#found = [',
    broken: 'this.#found = [...this.#found, ',
    ...IN_CAMPAIGN,
  },
} as const
