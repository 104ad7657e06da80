// The request with which a transaction coordinator asks the leaders of mirrored partitions about a copied transaction.

import { array, bool, int16, int32, int64, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'

const QUESTION = {
  /** As the source has allocated it. */
  producerId: int64(),
  producerEpoch: int16(),
  partitions: array({ topicId: uuid(), index: int32() }),
}

const ANSWER = {
  /** The broker leads all those partitions, and could read them. */
  isComplete: bool(),
  /** One for each partition in which the producer has a transaction of that epoch or a later one. */
  endings: array({
    topicId: uuid(),
    isCommitted: bool(),
    markerEpoch: int16(),
    /** The marker has the next epoch, and commits records of the given one. */
    endsEpoch: bool(),
  }),
}

export type Question = Body<typeof QUESTION>
export type Answer = Body<typeof ANSWER>

export const FindCopiedMarkers = privateCall('FindCopiedMarkers', versions(0, 0, { flexible: 0 }), QUESTION, ANSWER)
