// Tests whether each voter votes.

import { CheckVoters } from '../../../../protocol/messages/cluster/check-voters.ts'
import { served } from './call.ts'

export const checkVoters = served(CheckVoters, async ({ services, access }) => ({
  // The voters that keep a dedicated instance's metadata are the operator's.
  voters: access.isTenant ? [] : await services.checkVoters(),
}))
