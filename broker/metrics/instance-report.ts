// What a broker of an instance tells the service that measures and lists it. The size of these responses does not
// depend on how many groups the instance's users have made, or on how they have named them.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { array, int16, int32, string, versions } from '../../protocol/schema.ts'
import { type PrivateCalls, privateCall } from '../network/peers/private-calls.ts'
import {
  type GroupSources,
  groupGaps,
  groupPositions,
  groupRanges,
  isMisleading,
  reportBudget,
} from './group-positions.ts'
import { lag } from './position.ts'

/** Groups with longer ids are counted, and not listed. */
const MAX_LISTED_ID_LENGTH = 256
export const UNKNOWN_LAG = -1

/** The first groups by id that this broker coordinates. */
export const FirstGroups = privateCall(
  'FirstGroups',
  versions(0, 0, { flexible: 0 }),
  { containing: string(), count: int32() },
  {
    errorCode: int16(),
    totalCount: int32(),
    /** The number of groups that could be listed. */
    matchCount: int32(),
    groups: array({ id: string(), type: string(), state: string() }),
  },
)

export function serveInstanceReports(sources: GroupSources & { readonly privateCalls: PrivateCalls }): void {
  sources.privateCalls.serve(FirstGroups, async ({ containing, count }) => {
    const { errorCode, groups } = await sources.groups.listGroups({ statesFilter: [], typesFilter: [] })
    const matching = groups
      .filter(({ groupId }) => groupId.length <= MAX_LISTED_ID_LENGTH && groupId.includes(containing))
      .map(({ groupId: id, groupType: type = '', groupState: state = '' }) => ({ id, type, state }))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    return { errorCode, totalCount: groups.length, matchCount: matching.length, groups: matching.slice(0, count) }
  })
}

/** The lag of all groups that this broker coordinates; UNKNOWN_LAG while one is loading or the sum would mislead. */
export async function totalLag(sources: GroupSources): Promise<number> {
  const ranges = await groupRanges(sources)
  const { errorCode } = await sources.groups.listGroups({ statesFilter: [], typesFilter: [] })
  if (errorCode !== ErrorCode.NONE) return UNKNOWN_LAG
  let sum = 0
  const budget = reportBudget(sources)
  await budget.forEach(groupPositions(sources, ranges), (position) => {
    sum += lag(position)
  })
  for (const gap of groupGaps(sources, ranges)) {
    if (gap !== null && isMisleading(sum, gap)) return UNKNOWN_LAG
    if (budget.isOver) await budget.next()
  }
  return sum
}
