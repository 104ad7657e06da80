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
      /** Over the last 30 to 60 seconds, as the broker sees them. */
      bytesInPerSecond: float64({ tag: 0 }),
      bytesOutPerSecond: float64({ tag: 1 }),
      requestsPerSecond: float64({ tag: 2 }),
      throttledMs: float64({ tag: 3 }),
    }),
    /** A limit has left out clients that may match. */
    isTruncated: bool(),
  },
)

/** The measure by which a client is busy. */
export const bytesPerSecond = (client: { bytesInPerSecond: number; bytesOutPerSecond: number }): number =>
  client.bytesInPerSecond + client.bytesOutPerSecond
