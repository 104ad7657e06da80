// The cases of the headline benchmark, in the order in which they run.

import { CLIENTS } from '../compare/cases.ts'

export const producerCase = (client: (typeof CLIENTS)[number]) => `one/produce/${client}/defaults`

/** Names of ../compare/cases.ts. The latency comes before the producers, whose gigabytes slow the disk for a while. */
export const ONE_NODE_CASES = ['one/start', 'one/latency', ...CLIENTS.map(producerCase)]

/** Names of ../cluster/cases.ts. */
export const FAILOVER_CASES = ['kill9/broker', 'sigstop/broker']
