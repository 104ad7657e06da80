// The calls to the leader of `__milena_moves`.

import { array, bytes, int16, int32, string, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** Makes `owner` the only forwarder that may write this progress, and returns the progress. */
export const ClaimMove = privateCall(
  'ClaimMove',
  V0,
  { key: string(), leaderEpoch: int32(), owner: string() },
  { errorCode: int16(), progress: bytes({ nullable: true }) },
)

export const WriteMove = privateCall('WriteMove', V0, { key: string(), progress: bytes() }, { errorCode: int16() })

/** The committed progress of each key. It writes nothing, so it works on a full disk too. */
export const ReadMoves = privateCall(
  'ReadMoves',
  V0,
  { keys: array(string()) },
  { errorCode: int16(), entries: array({ progress: bytes() }) },
)
