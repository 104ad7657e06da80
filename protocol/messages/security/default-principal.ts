// DefaultPrincipal: the serialized principal of a request that a broker forwards in an Envelope.

import { bool, record, string, versions } from '../../schema.ts'

export const DefaultPrincipal = record('DefaultPrincipal', -1, versions(0, 0, { flexible: 0 }), {
  type: string(),
  name: string(),
  tokenAuthenticated: bool(),
})
