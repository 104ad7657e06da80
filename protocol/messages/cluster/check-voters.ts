// The operator's call that makes a broker test, now, whether each of Milena's voters votes.

import { array, int32, string } from '../../schema.ts'
import { call } from './operator-call.ts'

/** `voters` is empty if the metadata is kept elsewhere. `problem` is null for a voter that votes. */
export const CheckVoters = call(
  'CheckVoters',
  {},
  { voters: array({ nodeId: int32(), problem: string({ nullable: true }) }) },
)
