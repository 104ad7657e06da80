// DefaultPrincipal: the serialized principal of a request that a broker forwards in an Envelope.

import { array, bool, record, string, versions } from '../../schema.ts'

export const DefaultPrincipal = record('DefaultPrincipal', -1, versions(0, 0, { flexible: 0 }), {
  type: string(),
  name: string(),
  tokenAuthenticated: bool(),
  /** Milena's own. null if the groups are unknown, as they are in a request from Kafka. */
  groups: array(string(), { nullable: true, tag: 10_000, default: null }),
})
