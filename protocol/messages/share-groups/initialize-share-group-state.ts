// InitializeShareGroupState (83): group coordinator to share coordinator: creates the state of share partitions.

import { array, type Infer, int32, int64, request, response, string, uuid, versions } from '../../schema.ts'
import { ShareStateResult } from '../common-structs.ts'

export const InitializeStateData = {
  topicId: uuid(),
  partitions: array({
    partition: int32(),
    stateEpoch: int32(),
    startOffset: int64(),
  }),
}

export const InitializeShareGroupStateRequest = request(
  'InitializeShareGroupState',
  83,
  versions(0, 0, { flexible: 0 }),
  {
    groupId: string(),
    topics: array(InitializeStateData),
  },
)
export type InitializeShareGroupStateRequest = Infer<typeof InitializeShareGroupStateRequest>

export const InitializeShareGroupStateResponse = response(
  'InitializeShareGroupState',
  83,
  versions(0, 0, { flexible: 0 }),
  {
    results: array(ShareStateResult),
  },
)
export type InitializeShareGroupStateResponse = Infer<typeof InitializeShareGroupStateResponse>
