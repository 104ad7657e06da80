// The calls by which a node reads the recent samples of the catalog's leader.

import { privateCall } from '../../../broker/api/service-port.ts'
import { array, bool, float64, string, versions } from '../../../protocol/schema.ts'

const V0 = versions(0, 0, { flexible: 0 })
const rates = { recordsIn: float64(), bytesIn: float64(), bytesOut: float64() }

export const ReadRecentTraffic = privateCall(
  'ReadRecentTraffic',
  V0,
  {},
  {
    totals: array({ timeMs: float64(), hasRates: bool(), ...rates, lag: float64(), isLagComplete: bool() }),
    spanMs: float64(),
    topics: array({ name: string(), ...rates }),
  },
)

/** The response has the groups in the order of the request. It tells ages, since the nodes' clocks may differ. */
export const ReadRecentLags = privateCall(
  'ReadRecentLags',
  V0,
  { groupIds: array(string()) },
  { groups: array({ points: array({ ageMs: float64(), lag: float64() }) }) },
)
