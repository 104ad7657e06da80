// DeleteShareGroupState (86): group coordinator to share coordinator: deletes the state of share partitions.

import { array, type Infer, int32, request, response, string, uuid, versions } from '../../schema.ts'
import { ShareStateResult } from '../common-structs.ts'

export const DeleteStateData = {
  topicId: uuid(),
  partitions: array({ partition: int32() }),
}

export const DeleteShareGroupStateRequest = request('DeleteShareGroupState', 86, versions(0, 0, { flexible: 0 }), {
  groupId: string(),
  topics: array(DeleteStateData),
})
export type DeleteShareGroupStateRequest = Infer<typeof DeleteShareGroupStateRequest>

export const DeleteShareGroupStateResponse = response('DeleteShareGroupState', 86, versions(0, 0, { flexible: 0 }), {
  results: array(ShareStateResult),
})
export type DeleteShareGroupStateResponse = Infer<typeof DeleteShareGroupStateResponse>
