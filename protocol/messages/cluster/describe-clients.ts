// DescribeClients, inside MilenaCall: who is connected to one broker, who uses old versions, and who was refused.

import { array, bool, float64, int16, int32, string } from '../../schema.ts'
import { call } from './operator-call.ts'

const tally = { count: float64(), lastAtMs: float64() }

export const DescribeClients = call(
  'DescribeClients',
  {
    /** A part of the client id, software, user or address, in any letter case. */
    search: string(),
    onlyOld: bool(),
    onlyRefused: bool(),
    /** Adds the connections of brokers, and those that have sent no request. */
    includeAll: bool(),
  },
  {
    clients: array({
      clientId: string({ nullable: true }),
      softwareName: string({ nullable: true }),
      softwareVersion: string({ nullable: true }),
      /** A principal; null for a client that has not been admitted or has yet to log in. */
      user: string({ nullable: true }),
      address: string(),
      listener: string(),
      connections: int32(),
      oldVersions: array({ api: string(), version: int16(), ...tally }),
      refusals: array({ kind: string(), reason: string(), ...tally }),
    }),
    /** A limit has left out clients that may match. */
    isTruncated: bool(),
  },
)
