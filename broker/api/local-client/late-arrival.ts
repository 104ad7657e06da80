// Which forwarded requests do no harm if they arrive after their repeat, and so may be relayed around a broken link
// (network/peers/relay.ts). A late change of a group would undo the next one; coordinators move away instead.

import type { ApiName, RequestInputOf } from '../../../protocol/apis.ts'

const READS = /^(Describe|List)|Describe$|^(Fetch|OffsetFetch|OffsetForLeaderEpoch|Metadata)$/

export function mayArriveLate<Name extends ApiName>(name: Name, request: RequestInputOf<Name>): boolean {
  // The sender of a Produce without a response already has to expect that its records were stored.
  if (name !== 'DeleteRecords') return name === 'Produce' || READS.test(name)
  // A negative offset stands for the end of the log at the time of arrival.
  const { topics = [] } = request as RequestInputOf<'DeleteRecords'>
  return topics.every(({ partitions = [] }) => partitions.every(({ offset = 0n }) => offset >= 0n))
}
